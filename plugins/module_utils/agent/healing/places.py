# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Notices that Calico's jumps may have lost their effect, with the listings that the check of the markers has read.

Only a plan shows whether a place matters. A module is planned at once if other rules are above one of its jumps than
its last plan has seen. The same rules can lead to chains that have changed, so it is also planned after any other
change of the node's rules, but only after a pause.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from functools import cache, partial

from ...netfilter.kernel.programs import FELIX_PROGRAMS, running_programs
from ...reconcile.iptables.markers import place_key
from ...reconcile.owner import owner_of
from ...runtime_files import read_runtime_file, write_runtime_file
from ...state_dir import StateDir
from ..last_applied import Configuration
from .confirmed_places import Places, read_places
from .judged_places import JUDGED_PLACES, digests_above, jump_markers
from .markers import MarkerCheck
from .schedule import end_of_pause, fingerprint

_PAUSE = "jump-places-pause"


def misplaced_modules(state_dir: StateDir, configurations: Sequence[Configuration], check: MarkerCheck,
                      log: Callable[[str], None], watches_chains: bool = True) -> list[Configuration]:
    """Return the configurations with a jump that must move, and log why. Needs the lock. Raises ``NetfilterError``.

    ``watches_chains``: False for a caller that compares all rules after other changes itself.
    """
    started, pause_ends = time.monotonic(), read_runtime_file(_PAUSE).get("pause_ends")
    suspects = _suspects(configurations, check, read_places(state_dir), watches_chains and started >= (pause_ends or 0))
    find_felix = cache(partial(running_programs, FELIX_PROGRAMS))
    suspects = [suspect for suspect in suspects
                if not owner_of(find_felix, bool((suspect.params or {}).get("takeover"))).is_program]
    if not suspects:
        return []
    from .place_plans import find_misplaced

    misplaced = find_misplaced(state_dir, suspects, log)
    write_runtime_file(_PAUSE, {"pause_ends": end_of_pause(pause_ends, started)})
    return misplaced


def _suspects(configurations: Sequence[Configuration], check: MarkerCheck, confirmed: Places,
              watches_chains: bool) -> list[Configuration]:
    """Return the configurations that have or had rules above a jump, in a state that no plan has judged."""
    modules, suspects = read_runtime_file(JUDGED_PLACES).get("modules", {}), []
    for configuration in configurations:
        above = digests_above(configuration.markers or {}, check.rules_of)
        judged = modules.get(configuration.module, {"above": {}, "rules": None})
        has_other_rules = any(digest and digest != judged["above"].get(place) for place, digest in above.items())
        had_rules = any(place_key(family, table, chain) in confirmed
                        for family, _backend, table, chain in jump_markers(configuration.markers or {}))
        may_matter = had_rules or any(above.values())
        if has_other_rules or (watches_chains and may_matter and _has_changed(judged["rules"])):
            suspects.append(configuration)
    return suspects


def _has_changed(judged_rules: str | None) -> bool:
    return judged_rules is None or judged_rules != fingerprint()
