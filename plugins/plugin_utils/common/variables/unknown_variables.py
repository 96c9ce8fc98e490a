# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds variables that are unknown to the collection, and resemble a known one."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from difflib import SequenceMatcher, get_close_matches
from functools import cache
from typing import Any

from ansible.module_utils.common.yaml import yaml_load

from ....module_utils.agent.last_applied import MODULE_ORDER
from ..files import COLLECTION
from ..terminal import show_warning
from .entry_lists import SEPARATOR, WITH_SUFFIX, is_part
from .host_variables import PREFIXES
from .protections import COMMON_NAME, PROTECTING, may_be_meant_for
from .settings import CALICO_MODULES, prefix_of, role_variables
from .used_variables import used_by_plays, used_by_variables
from .variable_table import PLAYBOOK_VARIABLES

_ROLES = COLLECTION / "roles"
#: Prefixes that only this collection uses. Other roles may use the remaining ones, so their names must be more similar.
_OWN = ("nodenet_", "kube_nat_", "calico_nat_")
_OWN_SIMILARITY, _SIMILARITY, _WHOLE_SIMILARITY = 0.7, 0.82, 0.9
#: Variables that the collection sets itself, and that resemble one for users or are there in each task of an audit.
_INTERNAL = {"nodenet_inventory_cluster", "nodenet_results_dir", "nodenet_results_only", "nodenet_review_plan",
             "nodenet_write_run", "nodenet_write_hosts"}
#: The refusal of losses by their cause has replaced these.
_REPLACED = {"nodenet_max_service_loss_percent", "nodenet_overlaps", "nodenet_service_cidrs", "nodenet_node_networks",
             "calico_nat_service_loop_block_strict"}


def _documented(role: str) -> Iterator[str]:
    specs = yaml_load((_ROLES / role / "meta/argument_specs.yml").read_text(encoding="utf-8"))["argument_specs"]
    for entry_point in specs.values():
        yield from entry_point.get("options") or ()


# Ansible imports this file once, before it starts a process for each host.
_PUBLIC = {*PLAYBOOK_VARIABLES, *map(prefix_of, CALICO_MODULES),
           *(name for module in MODULE_ORDER for name in role_variables(module).values()),
           *(name for role in ("node", "prerequisites", "persistence", "follow") for name in _documented(role))}
_KNOWN = _PUBLIC | _INTERNAL | _REPLACED
_ENDINGS = {prefix: sorted(name.removeprefix(prefix) for name in _PUBLIC if name.startswith(prefix))
            for prefix in PREFIXES}
_without_separators = re.compile(r"[^a-z0-9]").sub
#: Each variable with a prefix of our own, by prefix and ending without underscores.
_BY_LETTERS = {prefix.replace("_", ""): {ending.replace("_", ""): prefix + ending for ending in _ENDINGS[prefix]}
               for prefix in _OWN}
#: Names for protections that are too different for the comparison. ``node_serial`` and the like can be another role's.
_MISTAKEN = {**{f"node_{ending}": f"nodenet_{ending}"
                for ending in ("strict", "probes", "probe_tasks", "commit_confirm", "commit_confirm_timeout")},
             **{f"{name}_{word}": name for name in PROTECTING if name.startswith(_OWN)
                for word in ("file", "path", "mode", "enabled")}}


def is_public(name: str) -> bool:
    """Return whether users set this variable for the collection."""
    return name in _PUBLIC or is_part(name)


def misspelled(names: Iterable[str]) -> Iterator[tuple[str, str]]:
    """Yield each unknown name with the variable that was probably meant."""
    for name in names:
        if isinstance(name, str) and not name.startswith("ansible_") and (meant := _meant(str(name))):
            yield name, meant


def without_used(near_misses: Mapping[str, str], values: Mapping[str, Any],
                 plays: Sequence[Any] | None = None) -> dict[str, str]:
    """Return the results of ``misspelled`` that neither a variable of the collection nor a play uses.

    ``values``: the variables of a host. ``plays``: the default is those of the running playbook.
    """
    if not near_misses:
        return {}
    ours = [name for name in values if str(name).startswith(PREFIXES) and name not in near_misses and not _meant(name)]
    used = used_by_variables(ours, values)
    if not used.issuperset(near_misses):
        used |= used_by_plays(values, plays)
    return {name: meant for name, meant in near_misses.items() if name not in used}


def describe_misspelled(name: str, meant: str) -> str:
    """Return the sentences about a result of ``misspelled``."""
    text = f"{name} is not a variable of metal.nodenet and has no effect there."
    if name.startswith(meant + SEPARATOR) and meant not in WITH_SUFFIX:
        text += " Only lists of entries take a suffix."
    return f"{text} Did you mean {meant}?"


def warn_about_unknown(values: Mapping[str, Any]) -> None:
    """Print a warning for each misspelled variable of a task. Ansible prints equal warnings only once."""
    for name in sorted(_REPLACED.intersection(values)):
        show_warning(f"{name} no longer exists, because a run refuses losses by their cause. Remove it")
    for name, meant in without_used(dict(misspelled(values)), values).items():
        stops = meant in PROTECTING and may_be_meant_for(meant, values[name])
        consequence = " Such a name stops a review or a write" if stops else ""
        show_warning(describe_misspelled(name, meant) + consequence)


@cache
def _meant(name: str) -> str:
    """Return the variable that an unknown name resembles; empty if there is none, or if the name is known."""
    if name in _KNOWN or is_part(name):
        return ""
    base, _separator, suffix = name.partition(SEPARATOR)
    if suffix:
        meant = base if base in _PUBLIC else _meant(base)
        if meant:
            return meant + SEPARATOR + suffix if meant in WITH_SUFFIX else meant
    return (_MISTAKEN.get(name) or _with_other_prefix(name) or _with_other_ending(name) or _with_separator(name)
            or _like_ingress(name))


def _like_ingress(name: str) -> str:
    """Return ``node_ingress`` for a name with a mistake in its first two words, with any suffix."""
    words = re.split("[_-]+", re.sub(f"^({'|'.join(_OWN)})", "node_", name.lower()))
    for count in (1, 2):
        start, letters = "".join(words[:count]), COMMON_NAME.replace("_", "")
        if abs(len(start) - len(letters)) <= 2 and SequenceMatcher(None, start, letters).ratio() >= _WHOLE_SIMILARITY:
            return SEPARATOR.join(filter(None, [COMMON_NAME, "_".join(words[count:])]))
    return ""


def _with_other_ending(name: str) -> str:
    if not name.startswith(PREFIXES):
        return ""
    prefix = max(filter(name.startswith, PREFIXES))
    ending = name.removeprefix(prefix)
    similar = [prefix + known for known in get_close_matches(ending, _ENDINGS[prefix], 1,
                                                             _OWN_SIMILARITY if prefix in _OWN else _SIMILARITY)]
    if prefix in _OWN:
        similar[:0] = [other + ending for other in ("node_", *PREFIXES) if other + ending in _PUBLIC]
    # A single underscore before a suffix.
    if similar and similar[0] in WITH_SUFFIX:
        return _with_separator(name) or similar[0]
    return similar[0] if similar else ""


def _with_separator(name: str) -> str:
    return next((base + SEPARATOR + name.removeprefix(f"{base}_") for base in WITH_SUFFIX
                 if name.startswith(f"{base}_") and name.removeprefix(base).strip("_")), "")


def _with_other_prefix(name: str) -> str:
    """Return the variable for a name with a mistake in its prefix, its underscores or its case."""
    letters = _without_separators("", name.lower())
    for prefix, variables in _BY_LETTERS.items():
        for length in (len(prefix), len(prefix) - 1, len(prefix) + 1):
            meant = variables.get(letters[length:])
            if meant and SequenceMatcher(None, letters[:length], prefix).ratio() >= _SIMILARITY:
                return meant
    return ""
