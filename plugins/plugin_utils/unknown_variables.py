# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds variables that have a prefix of the collection, are unknown to it, and resemble a known one."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from difflib import get_close_matches
from pathlib import Path

from ansible.module_utils.common.yaml import yaml_load
from ansible.utils.display import Display

from ..module_utils.agent.last_applied import MODULE_ORDER
from .settings import CALICO_MODULES, prefix_of, role_variables

_ROLES = Path(__file__).resolve().parents[2] / "roles"
#: Prefixes that only this collection uses. Other roles may use the remaining ones, so their names must be more similar.
_OWN = ("nodenet_", "kube_nat_", "calico_nat_")
_PREFIXES = (*_OWN, "node_", "prerequisites_", "persistence_", "follow_")
_OWN_SIMILARITY, _SIMILARITY = 0.7, 0.82
#: The variables that users set for the playbooks.
PLAYBOOK_VARIABLES = frozenset(f"nodenet_{name}" for name in (
    "access", "allow_empty", "archive", "cluster_api", "cluster_file", "cluster_objects", "commit_confirm",
    "commit_confirm_timeout", "connect", "current_endpoints", "dir", "fail_on", "follow_floating_ips", "frontend",
    "hosts", "ignore", "max_nodes", "max_service_loss_percent", "node_networks", "overlaps", "plan", "planned_input",
    "probe_tasks", "probes", "recheck_delay", "refuse", "reports", "rollback_run", "saves", "select", "serial",
    "service_cidrs", "slice", "strict", "via", "watch",
    "pod_deadline", "pod_image", "pod_namespace", "node_timeout", "ci"))
#: Variables that the collection sets itself, and that resemble one for users or are there in each task of an audit.
_INTERNAL = {"nodenet_probe", "nodenet_inventory_cluster", "nodenet_results_dir",
             "nodenet_results_only", *(f"{prefix_of(module)}_result" for module in MODULE_ORDER)}


def _documented(role: str) -> Iterator[str]:
    specs = yaml_load((_ROLES / role / "meta/argument_specs.yml").read_text(encoding="utf-8"))["argument_specs"]
    for entry_point in specs.values():
        yield from entry_point.get("options") or ()


# Ansible imports this file once, before it starts a process for each host.
_PUBLIC = {*PLAYBOOK_VARIABLES, *map(prefix_of, CALICO_MODULES),
           *(name for module in MODULE_ORDER for names in role_variables(module).values() for name in names),
           *(name for role in ("node", "prerequisites", "persistence", "follow") for name in _documented(role))}
_KNOWN = _PUBLIC | _INTERNAL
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
