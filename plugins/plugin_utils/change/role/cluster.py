# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the cluster for a use of a role: from the API, from objects or files, or from the snapshot of a plan."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from ansible.errors import AnsibleActionFail

from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.cluster.reduce import has_calico
from ....module_utils.messages import printable
from ...common.cluster.cluster_source import source_in
from ...common.cluster.file import load_items, no_garbage_collection
from ...common.cluster.node_cluster import warn_if_replaced
from ...common.cluster.overlaps import find_overlaps, read_ranges
from ...common.cluster.reading import save_node_cluster, save_snapshot
from ...common.cluster.reduce import ReducedFile
from ...common.report.output import show
from ...common.run_store import once_per_run
from ...common.terminal import show_warning
from ...common.variables.references import References
from ...common.variables.settings import SOURCE_VARIABLES, Variables, role_variables
from ..look.host_steps import plain
from ..pin.window import Window
from .ipv6 import objects_have_ipv6

_SOURCES = (*SOURCE_VARIABLES.values(), "nodenet_inventory_cluster")
#: With this variable, the files of ``node_cluster`` get a snapshot like the other sources.
_CHECK = "nodenet_allow_empty"


class ClusterFacts(NamedTuple):
    """What the controller needs to know about the objects of a cluster."""

    services: int = 0
    has_calico: bool = False
    #: A message for each pair of networks that must not overlap.
    overlaps: Sequence[str] = ()
    #: None if no object shows IPv6, but the Nodes are missing.
    has_ipv6: bool | None = None

    @classmethod
    def of(cls, file: ReducedFile | None) -> ClusterFacts:
        """Return the facts of a file that this run has read. Raises ``ClusterFileError``."""
        def read(_name: str) -> ClusterFacts:
            with no_garbage_collection():
                items = load_items(path)
            kinds, overlaps = [item.get("kind") for item in items], []
            # The modules report an invalid network that they use.
            with suppress(ClusterFileError):
                overlaps = find_overlaps(read_ranges(items))
            has_ipv6 = objects_have_ipv6(items) or (False if "Node" in kinds else None)
            return cls(kinds.count("Service"), has_calico(items), overlaps, has_ipv6)

        path = file.path if file else ""
        return once_per_run("facts", [path], read) if path else cls()


def reads_node_cluster(variables: Variables, modules: Iterable[str]) -> bool:
    """Return whether one of the modules lacks files of its own. This evaluates no variable."""
    names = {role_variables(module)["cluster"] for module in modules}
    return any(variables.raw.get(name) is None or "node_cluster" in References().of([name], [variables.raw])
               for name in names)


def read_snapshot(action: Any, variables: Variables, window: Window | None, folder: str,
                  occasion: str) -> Mapping[str, Any]:
    """Return the result of ``cluster_snapshot``; an empty one if the modules read ``node_cluster`` as it is.

    Hosts with the same source share one reading for each ``occasion``. Raises ``AnsibleActionFail``.
    """
    if window and window.has_planned_input and window.plan:
        if window.plan.has_snapshot:
            return {"path": window.plan.snapshot, "source": window.plan.snapshot}
        show_warning("nodenet_planned_input is ignored, because the hosts of the plan did not share one cluster")
    given = {name: variables.raw[name] for name in (*_SOURCES, _CHECK) if variables.raw.get(name) is not None}
    if not given:
        return {}

    def read(_name: str) -> dict[str, Any]:
        try:
            snapshot = plain(_save(action, variables, {"dest": f"{folder}/snapshots"}, has_checks))
        except AnsibleActionFail as error:
            return {"error": str(error.message)}
        if snapshot:
            line = printable(f"{snapshot['services']} services, sha256 {snapshot['sha256']}: {snapshot['path']}")
            # With current endpoints, each batch reads the cluster again.
            once_per_run(line, (), lambda _path: show(line))
        return dict(snapshot)

    has_checks = not given.keys().isdisjoint({_CHECK, "nodenet_select"})
    snapshot = once_per_run(f"snapshot {occasion} {given!r}", (), read)
    if "error" in snapshot:
        raise AnsibleActionFail(snapshot["error"])
    return snapshot


def _save(action: Any, variables: Variables, arguments: Mapping[str, Any], has_checks: bool) -> dict[str, Any]:
    source = {} if "node_cluster" in variables.extra else source_in(variables)
    if source:
        warn_if_replaced(variables, source)
        return save_snapshot(action, variables, {**source, **arguments})
    return save_node_cluster(action, variables, arguments) if has_checks else {}
