# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds variables that have a prefix of the collection, are unknown to it, and resemble a known one."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from difflib import get_close_matches
from pathlib import Path

from ansible.utils.display import Display

_TOP = Path(__file__).resolve().parents[2]
#: Prefixes that only this collection uses. Other roles may use the remaining ones, so their names must be more similar.
_OWN = ("nodenet_", "kube_nat_", "calico_nat_")
_PREFIXES = (*_OWN, "node_", "prerequisites_", "persistence_", "follow_")
_OWN_SIMILARITY, _SIMILARITY = 0.7, 0.82


def _names(pattern: str, *files: str) -> set[str]:
    return {name for one in files for path in _TOP.glob(one)
            for name in re.findall(pattern, path.read_text(encoding="utf-8")) if name.startswith(_PREFIXES)}


# Ansible imports this file once, before it starts a process for each host. Parsing the YAML would take much longer.
#: The variables for users, as roles and playbooks document them.
_PUBLIC = _names(r"\n {6}(\w+):", "roles/*/meta/argument_specs.yml") | _names(r"nodenet_\w+", "playbooks/*.yml")
_KNOWN = _PUBLIC | _names(r"\w+", "roles/*/tasks/*.yml", "roles/*/vars/*.yml", "playbooks/tasks/*.yml",
                          "playbooks/vars/*.yml", "plugins/inventory/*.py")
_ENDINGS = {prefix: sorted(name.removeprefix(prefix) for name in _PUBLIC if name.startswith(prefix))
            for prefix in _PREFIXES}


def misspelled(names: Iterable[str]) -> Iterator[tuple[str, str]]:
    """Yield each unknown name with the variable that was probably meant."""
    for name in names:
        if not isinstance(name, str) or not name.startswith(_PREFIXES) or name in _KNOWN:
            continue
        prefix = max(filter(name.startswith, _PREFIXES))
        ending = name.removeprefix(prefix)
        similar = [prefix + one for one in get_close_matches(ending, _ENDINGS[prefix], 1,
                                                             _OWN_SIMILARITY if prefix in _OWN else _SIMILARITY)]
        if prefix in _OWN:
            similar[:0] = [other + ending for other in ("node_", *_PREFIXES) if other + ending in _PUBLIC]
        if similar:
            yield name, similar[0]


def warn_about_unknown(names: Iterable[str]) -> None:
    """Print a warning for each misspelled variable. Ansible prints equal warnings only once."""
    for name, meant in misspelled(names):
        Display().warning(f"{name} is not a variable of metal.nodenet and has no effect there. Did you mean {meant}?")
