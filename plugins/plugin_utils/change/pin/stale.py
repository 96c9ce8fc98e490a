# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Says why a module would make other changes than planned although its variables are the same."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping
from datetime import datetime
from typing import Any

from ....module_utils.agent.commit_confirm import guard, history, runs
from ....module_utils.messages import first_names
from ...common.report.results import error_of
from ...common.report.values import changed_fields, first_of
from .pins import detected_values

#: What a run that is not confirmed has done, by its outcome in the history of a node.
_DEEDS = {runs.ARMED: "has written, and its guard is still armed",
          runs.ROLLED_BACK: "has written, and was rolled back"}


def stale_cause(has_same_input: bool | None, planned_detected: Mapping[str, Any], result: Mapping[str, Any]) -> str:
    """Return whether the node or the input has changed, and what the module would change now.

    ``has_same_input``: None if that is unknown. ``result``: that of the module in check mode.
    """
    now = detected_values(result)
    detected = first_of(text for name, old in planned_detected.items() if name in now
                        for text in changed_fields(f"the detected option {name}", old, now[name]))
    if detected:
        cause = f"{detected}, and the changes differ from the planned ones"
    elif has_same_input is None:
        cause = "the changes differ from the planned ones, and the plan has no checksum of this host's input"
    elif has_same_input:
        cause = "the node's rules have changed since the plan, and the input has not"
    else:
        cause = "the input has changed since the plan, and gives other rules"
    names = [name for kind in (result.get("differences") or {}).values() if isinstance(kind, Mapping)
             for name in kind["names"]]
    return f"{cause}. The run would now change {first_names(names)}" if names else cause


def other_writes(status: Mapping[str, Any], created: Any) -> str:
    """Return the sentences about what has written on a node since a plan was created; empty if nothing is known.

    ``status``: the result of ``commit_guard`` with ``state: gathered``. ``created``: that field of the plan.
    """
    if error := error_of(status):
        return f"Whether another run has written since the plan is unknown: {error}"
    try:
        age = time.time() - datetime.fromisoformat(str(created)).timestamp()
    except ValueError:
        return ""
    # The node's clock may differ from the controller's.
    texts = first_of(_writes(status, since=status["clock"] - age), "; ")
    return texts and (f"Since the plan, {texts}. If that was another person's change, get it into your input before "
                      "the new plan, or your run undoes it")


def _writes(status: Mapping[str, Any], since: float) -> Iterator[str]:
    last = status["status"]["last"] or {}
    for run in status["runs"]:
        if run["since"] >= since:
            yield f"run {run['run_id']} {_DEEDS.get(run['outcome'], 'has written')}"
        elif run["outcome"] == runs.ROLLED_BACK and last.get("run_id") == run["run_id"] and (
                str(last.get("at")) >= guard.format_time(since)):
            yield f"run {run['run_id']} was rolled back"
    for change in status["since_last_run"]["changes"]:
        if change["at"] >= since:
            yield f"a run without a guard has written {history.describe_later(change)}"
