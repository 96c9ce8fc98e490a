# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A runtime file for each module with the addresses that it announces. Unlike its rules, that outlasts a flush."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from ..netfilter.rules.addresses import family_of
from ..runtime_files import read_runtime_file, write_runtime_file

#: The key of these addresses among the markers, and in the file.
ANNOUNCED = "announced"


def noted_addresses(module: str) -> list[str]:
    """Return the addresses that the last write of a module wanted to announce."""
    return list(read_runtime_file(f"announced-{module}").get(ANNOUNCED, ()))


def note_addresses(module: str, addresses: Sequence[str], families: Collection[str]) -> None:
    """Replace those of some families."""
    old = noted_addresses(module)
    noted = sorted([*addresses, *(address for address in old if family_of(address) not in families)])
    if noted != old:
        write_runtime_file(f"announced-{module}", {ANNOUNCED: noted} if noted else {})
