# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Says first why verify has failed: the edit of the change if the review shows it, or else the first known cause."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ..change.report.causing_edits import cause_sentence, edits_of, losing_edits
from .checks import Check, FailureCause, ways_out
from .failure import Failure, undo_advice
from .plan import failures


def verify_failure(failed: Sequence[tuple[Check, str]], causes: Mapping[int, FailureCause],
                   entries: Sequence[Mapping[str, Any]]) -> Failure:
    """``failed``: each check with what has happened. ``causes``: by its ``id``. ``entries``: those of the review."""
    headline, *details = failures(failed, causes)
    checks = [check for check, _result in failed]
    subjects, advice = {check.subject for check in checks}, ways_out(checks)
    # The export alone has decided a check without a request.
    reasons = [f"On {check.host}: {result}" for check, result in failed if not check.request]
    if edits := losing_edits(entries, subjects):
        return Failure(f"{headline}. {cause_sentence(edits)}", [*reasons[:1], undo_advice(edits), *advice], details)
    reasons += [f"On {cause.host}: {cause.text}" for check in checks if (cause := causes.get(id(check)))]
    # The review has not shown that such an edit is the cause.
    related = [f"This edit concerns what fails: {edit}" for edit in edits_of(entries, subjects)]
    return Failure(". ".join([headline, *reasons[:1]]), [*related[:1], *advice], details)
