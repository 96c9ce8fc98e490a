# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The checks that healing would make, for a node on which the follower runs. Each logs what it finds."""

from __future__ import annotations

from collections.abc import Sequence

from ...netfilter.backend_names import LEGACY
from ...state_dir import APPLIED
from ..healing.markers import MarkerCheck, own_table_faults
from ..healing.places import misplaced_modules
from ..last_applied import Configuration
from ..pod_entries import with_present_markers
from .loop import Loop
from .markers import with_lasting_markers


class RuleChecks:
    """Reads each chain only once. Methods raise ``NetfilterError``."""

    def __init__(self, loop: Loop) -> None:
        self._loop, self._check = loop, MarkerCheck()

    def must_compare(self, configurations: Sequence[Configuration], may_compare: bool) -> bool:
        """Return whether all rules must be read from the kernel, because they may not be those of the last update.

        ``may_compare``: the schedule allows that although no rule is missing.
        """
        updaters = self._loop.updaters.values()
        if updaters and all(updater.is_untouched() for updater in updaters):
            # The fingerprint of the legacy backend does not show that a rule has moved.
            return bool(self._misplaced([stored for stored in configurations if LEGACY in stored.backends().values()]))
        return bool(self._flushed(list(map(with_present_markers, configurations))) or self._misplaced(configurations)
                    or may_compare)

    def damaged(self, waiting: Sequence[Configuration]) -> list[str]:
        """Return those of the modules without live objects that have lost rules. No comparison covers these."""
        present = list(map(with_present_markers, waiting))
        damaged = self._flushed(list(map(with_lasting_markers, present)))
        for configuration in present:
            for fault in own_table_faults(configuration):
                self._loop.log(f"{configuration.module}: {fault}")
                damaged.append(configuration.module)
        intact = [configuration for configuration in waiting if configuration.module not in damaged]
        return damaged + self._misplaced(intact, is_waiting=True)

    def _misplaced(self, configurations: Sequence[Configuration], is_waiting: bool = False) -> list[str]:
        """Return the modules with a jump that must move."""
        return [configuration.module for configuration in misplaced_modules(
            self._loop.state_dir, configurations, self._check, self._loop.log, is_waiting)]

    def _flushed(self, configurations: Sequence[Configuration]) -> list[str]:
        """Return the modules whose marker rules are missing."""
        flushed = []
        for configuration in configurations:
            path = self._loop.state_dir.file(APPLIED, configuration.module + ".json")
            for text in self._check.missing(configuration.markers or {}, path):
                self._loop.log(f"{configuration.module}: missing: {text}")
                flushed.append(configuration.module)
        return flushed
