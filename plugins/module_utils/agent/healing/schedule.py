# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides when the healer compares all rules of Services, which takes much longer than the check of the markers."""

from __future__ import annotations

import time

from ...netfilter.backend_names import NFT
from ...netfilter.kernel.fingerprint import current_generation, other_backend_fingerprint
from ...netfilter.kernel.interfaces import local_addresses
from ...netfilter.model import FAMILIES
from ...runtime_files import read_runtime_file, write_runtime_file

_RECORD = "heal-comparison"
#: Each second of a comparison delays later ones by this many seconds.
_PAUSE_FACTOR = 50
#: The longest pause in seconds. As much idle time is credited, so rare changes are compared without a pause.
_LONGEST_PAUSE = 600.0


class ComparisonSchedule:
    """The node's rules and addresses at the start of one check, and those of the last comparison."""

    def __init__(self) -> None:
        self._last = read_runtime_file(_RECORD)
        self._started = time.monotonic()
        self._rules = fingerprint()
        # Link-local addresses come and go with each pod.
        self._addresses = [address for address in local_addresses() if not address.startswith("fe80:")]

    @property
    def has_other_addresses(self) -> bool:
        """Whether an address is known to have arrived or left since the last successful comparison."""
        return self._last.get("addresses") not in (None, self._addresses)

    def is_due(self) -> bool:
        """Return whether the addresses have changed, or the rules may have changed and the pause is over."""
        may_differ = self._rules is None or self._rules != self._last.get("rules")
        return self.has_other_addresses or (may_differ and self._started >= self._last.get("pause_ends", 0))

    def record(self, has_succeeded: bool) -> None:
        """Note the end of a comparison and of its repair. One that has failed is repeated."""
        # On the legacy backend, the same damage after a repair has the same fingerprint again.
        is_settled = has_succeeded and self._rules == fingerprint()
        write_runtime_file(_RECORD, {"pause_ends": end_of_pause(self._last.get("pause_ends"), self._started),
                                     "rules": self._rules if is_settled else None,
                                     "addresses": self._addresses if has_succeeded else self._last.get("addresses")})


def end_of_pause(last_end: float | None, started: float) -> float:
    """Return when the pause after a comparison ends that has just finished. Times are those of ``time.monotonic``."""
    now = time.monotonic()
    earliest = now - _LONGEST_PAUSE
    pause_begins = earliest if last_end is None else max(last_end, earliest)
    return min(pause_begins + _PAUSE_FACTOR * (now - started), now + _LONGEST_PAUSE)


def fingerprint() -> str | None:
    """Return a text that changes when rules are removed from nftables or the legacy backend; None if it is unknown."""
    generation = current_generation()
    try:
        legacy = [other_backend_fingerprint(family, NFT) for family in FAMILIES]
    except OSError:
        return None
    return None if generation is None else repr([generation, legacy])
