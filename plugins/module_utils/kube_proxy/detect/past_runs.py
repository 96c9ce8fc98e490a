# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a node keeps of a run: the value of each option, and where it came from.

The last-applied configuration has this as ``kept.origins``, and each run that may write records it in ``/run``.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from ...reconcile.definition import EarlierRuns
from ...reconcile.origin import DERIVED, Origin
from ...stored.version_5 import option_origins

ORIGINS = "origins"


class Known(NamedTuple):
    """A value, and the source that has first told it. Storing it changes neither."""

    value: Any
    origin: Origin


class PastRun(NamedTuple):
    """The options of an earlier run."""

    mode: str
    #: What the node has unless a task sets the option.
    options: Mapping[str, Known]
    #: What the task has set. No later run inherits that. It tells which rules are the task's, and so no evidence.
    given: Mapping[str, Any]
    #: The addresses that the Node object had.
    primary: Sequence[str] = ()
    #: False if an older release has made the run. It may have ignored the ConfigMap.
    has_read_cluster: bool = False
    #: Where it was read.
    place: Origin = Origin.EARLIER_RUN

    def written(self, name: str) -> Any:
        """Return the value that the run's rules have."""
        return self.given[name] if name in self.given else self.options[name].value

    def is_guess(self, name: str) -> bool:
        """Return whether the node has only the default or a derived value if no task sets the option."""
        return name not in self.options or self.options[name].origin in (Origin.DEFAULT, *DERIVED)

    def derived(self, name: str) -> Known | None:
        """Return the value that the run has derived; None if it has another origin."""
        known = self.options.get(name)
        return known if known and known.origin in DERIVED else None

    def to_json(self) -> dict[str, Any]:
        """Return what is stored."""
        return {"mode": self.mode, "given": dict(self.given), "primary": list(self.primary),
                "has_read_cluster": self.has_read_cluster,
                "options": {name: {"value": value, "origin": origin.name.lower()}
                            for name, (value, origin) in self.options.items()}}

    @classmethod
    def from_json(cls, stored: Any, place: Origin) -> PastRun:
        """Convert what was stored. Raises ``ValueError``."""
        try:
            options = {name: Known(entry["value"], Origin[entry["origin"].upper()])
                       for name, entry in stored["options"].items()}
            return cls(str(stored["mode"]), options, dict(stored["given"]), list(stored["primary"]),
                       bool(stored["has_read_cluster"]), place)
        except (LookupError, TypeError, AttributeError, ValueError) as error:
            raise ValueError(f"the {place} of kube_nat_chains is damaged: kept.{ORIGINS}: {error!r}") from None


def past_runs(earlier: EarlierRuns) -> list[PastRun]:
    """Return the last run, and that of the last-applied configuration, if they are known. Raises ``ValueError``."""
    runs = []
    with suppress(ValueError):
        runs.append(PastRun.from_json(earlier.origins, Origin.EARLIER_RUN))
    if earlier.params:
        # An archive of an older release has no origins.
        stored = earlier.params.get(ORIGINS) or option_origins(earlier.params, ())
        runs.append(PastRun.from_json(stored, Origin.LAST_APPLIED))
    return runs
