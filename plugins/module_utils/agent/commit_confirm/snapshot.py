# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Snapshots: everything that the modules own on a node, and their last-applied configurations, as a JSON file."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ...netfilter.backend_names import AUTO
from ...netfilter.errors import BackendError
from ...netfilter.kernel.backend import CurrentRules, IptablesTools
from ...netfilter.model import FAMILIES, CurrentSet, Table, Tables
from ...node_state.from_kernel import KernelState
from ...node_state.state import NodeState
from ...state_dir import StateDir
from ...stored.format import StateError
from ...stored.formats import LAST_APPLIED
from .. import last_applied
from ..earlier_runs import read_option_records
from ..entry_records import ENTRY_MODULES, Record, read_record
from ..last_applied import Configuration
from ..pod_entries import read_unstored
from .own_parts import read_own_tables
from .owned import TABLES, OwnedState
from .parts import read_parts
from .tables import read_tables


class FamilySnapshot(NamedTuple):
    """What the modules own in one address family."""

    #: By backend. Besides owned chains, the tables have the built-in and shared chains, for the position of our rules.
    tables: Mapping[str, Tables]
    sets: Mapping[str, CurrentSet]


class Snapshot(NamedTuple):
    """The state to which a rollback returns."""

    families: Mapping[str, FamilySnapshot]
    #: The last-applied configurations by module.
    applied: Mapping[str, Configuration]
    #: The text of kube-proxy's table in nftables by family, None if there was none.
    tables: Mapping[str, str | None] = {}
    #: The same for what the modules own of the tables ``calico``. Empty if that is unknown.
    parts: Mapping[str, str | None] = {}
    #: The records of the entries by module. Empty if they are unknown.
    records: Mapping[str, Record] = {}
    #: The same for the records of the options.
    options: Mapping[str, Record] = {}
    #: The options of rules that had no configuration, and that the run has handed over to the follower.
    taken_over: Mapping[str, Configuration] = {}
    #: The text of the collection's own table by family, None if there was none. Empty if that is unknown.
    own_tables: Mapping[str, str | None] = {}
    #: The configurations of tasks that have stored none.
    unstored: Mapping[str, Configuration] = {}
    #: Only without such a configuration: the fields of a ``SelectedPod`` for each pod of the egress entries.
    pods: Sequence[Sequence[Any]] = ()

    def configuration_of(self, module: str) -> Configuration | None:
        """Return the configuration that the rules of a module belonged to; None if it is unknown."""
        return self.applied.get(module) or self.taken_over.get(module) or self.unstored.get(module)


def take_snapshot(state_dir: StateDir, lock_timeout: int) -> Snapshot:
    """Read the current state of the node. Raises ``NetfilterError``."""
    families = {}
    node = KernelState(lock_timeout)
    tools = find_all_tools(node)
    for family in node.families(include_disabled=True):
        owned = OwnedState(family)
        current = read_rules(node, family, AUTO) if family in tools else []
        families[family] = FamilySnapshot({one.tool.backend: owned.select(one.dump.tables) for one in current},
                                          node.sets(sorted(owned.sets), needed=False))
    return Snapshot(families, {one.module: one for one in last_applied.read_all(state_dir)}, read_tables(node),
                    read_parts(node), {module: read_record(module) for module in ENTRY_MODULES},
                    {module: read_option_records(module) for module in last_applied.MODULE_ORDER},
                    own_tables=read_own_tables(node),
                    unstored={module: unstored for module in last_applied.MODULE_ORDER
                              if (unstored := read_unstored(state_dir, module)).params is not None})


def find_all_tools(node: NodeState) -> dict[str, IptablesTools]:
    """Return the iptables tools by family. A node may lack those for IPv6, and in nftables mode all of them."""
    tools = {}
    for family in FAMILIES:
        try:
            tools[family] = node.tools(family)
        except BackendError as error:
            if not error.missing:
                raise
    return tools


def read_rules(node: NodeState, family: str, backend: str) -> list[CurrentRules]:
    """Read the rules of a family on this backend, or with ``AUTO`` on all backends that have Kubernetes rules."""
    return node.rules(family, backend, TABLES, allow_both=True)


def write_snapshot(state_dir: StateDir, snapshot: Snapshot, path: tuple[str, str]) -> None:
    """Write a snapshot to a file of the state directory."""
    families = {family: {
        "tables": {backend: {name: {"chains": table.chains, "policies": table.policies}
                             for name, table in tables.items() if table.chains}
                   for backend, tables in content.tables.items()},
        "sets": {name: {"type": one.type, "family": one.family, "maxelem": one.maxelem, "references": one.references,
                        "members": sorted(one.flagged_members), "unreadable": one.unreadable}
                 for name, one in content.sets.items()},
    } for family, content in snapshot.families.items()}
    applied, taken_over, unstored = (
        {module: LAST_APPLIED.stamp(configuration.to_json()) for module, configuration in configurations.items()}
        for configurations in (snapshot.applied, snapshot.taken_over, snapshot.unstored))
    state_dir.write_json({"families": families, "applied": applied, "nftables": dict(snapshot.tables),
                          "calico": dict(snapshot.parts), "records": dict(snapshot.records),
                          "options": dict(snapshot.options), "taken_over": taken_over,
                          "nodenet": dict(snapshot.own_tables), "unstored": unstored, "pods": list(snapshot.pods)},
                         *path)


def read_snapshot(state_dir: StateDir, path: tuple[str, str]) -> Snapshot | None:
    """Read a snapshot; None if there is none. Raises ``StateError`` if the file is damaged."""
    found, file = state_dir.read_json(*path), state_dir.file(*path)
    if found is None:
        return None
    try:
        families = {family: FamilySnapshot(
            {backend: {name: _read_table(table) for name, table in tables.items()}
             for backend, tables in content["tables"].items()},
            {name: CurrentSet(**{**one, "members": frozenset(one["members"])})
             for name, one in content["sets"].items()},
        ) for family, content in found["families"].items()}
        applied, taken_over, unstored = (
            {module: Configuration.from_json(LAST_APPLIED.read(content, file), file, module)
             for module, content in found[key].items()} for key in ("applied", "taken_over", "unstored"))
        return Snapshot(families, applied, dict(found["nftables"]), dict(found["calico"]),
                        {module: dict(record) for module, record in found["records"].items()},
                        {module: dict(record) for module, record in found["options"].items()}, taken_over,
                        dict(found["nodenet"]), unstored, list(found["pods"]))
    except (KeyError, TypeError, ValueError, AttributeError) as error:
        raise StateError(f"{file} is damaged: {error!r}") from None


def note_taken_over(state_dir: StateDir, configuration: Configuration, path: tuple[str, str]) -> None:
    """Add the options of kube-proxy's rules to a snapshot, if it has such rules. Raises ``StateError``."""
    snapshot = read_snapshot(state_dir, path)
    if snapshot is None:
        return
    chains = {chain for family in snapshot.families.values() for tables in family.tables.values()
              for table in tables.values() for chain in table.chains}
    if "KUBE-SERVICES" in chains or any(snapshot.tables.values()):
        write_snapshot(state_dir, snapshot._replace(taken_over={configuration.module: configuration}), path)


def _read_table(content: Mapping[str, Any]) -> Table:
    return Table(dict(content["chains"]), dict(content["policies"]))
