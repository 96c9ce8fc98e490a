# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the runs of all Felix modules have in common."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import NamedTuple

from ..netfilter.kernel.conntrack import FlowSelector
from ..netfilter.kernel.iptables import Iptables
from ..netfilter.kernel.programs import OtherProgram
from ..netfilter.model import FAMILIES, DesiredState, Tables
from ..netfilter.nftables.model import NftTable
from ..netfilter.nftables.part import DesiredPart
from ..node_state.state import NodeState
from ..reconcile.dataplane import Dataplane
from ..reconcile.iptables.dataplane import IptablesDataplane
from ..reconcile.owner import running_owners
from ..reconcile.shared_table.dataplane import SharedTableDataplane
from . import names
from .address_names import address_names
from .desired import ManagerRules
from .detect.rules_on_node import in_nftables, table_error
from .ip_pools import Pool
from .iptables.jump_places import with_placed_jumps
from .iptables.state import render_state
from .nftables.state import render_part
from .options import CalicoOptions
from .set_repair import set_origin, sets_to_repair

BPF_INTERFACE = "bpfin.cali"


class Manager(NamedTuple):
    """The rules of one manager for one input."""

    #: Return the desired state and warnings, given a family and whether the tools support random source ports.
    desired: Callable[[str, bool], tuple[ManagerRules, list[str]]]
    absent: Callable[[str], ManagerRules]
    #: Warnings for runs that need the desired state.
    input_warnings: Sequence[str] = ()
    #: They have the names for effects on connections.
    pools: Sequence[Pool] = ()
    #: Select the flows that a change makes stale, in iptables and in nftables. None if no flows are deleted.
    stale_flows: tuple[Callable[[Tables, DesiredState], list[FlowSelector]],
                       Callable[[str, NftTable, NftTable], list[FlowSelector]]] | None = None


def dataplane_of(manager: Manager, options: CalicoOptions, node: NodeState, with_repairs: bool) -> Dataplane:
    """Return the dataplane that the options name. ``with_repairs``: see ``RunContext``."""
    states = _States(manager, options)
    others, name_addresses = partial(other_programs_of, options, node), partial(address_names, pools=manager.pools)
    iptables = IptablesDataplane(states.desired_state, states.absent_state, others, states.warnings,
                                 address_names=name_addresses, nftables_tables=(names.TABLE, names.PROXY_TABLE),
                                 too_new_sets=partial(sets_to_repair, options, node, with_repairs, states.warnings),
                                 placed=partial(with_placed_jumps, options, node, others, states.warnings))
    is_both = replaces_other_dataplane(options, node)
    if not options.nftables and not is_both:
        return iptables._replace(stale_flows=manager.stale_flows[0]) if manager.stale_flows else iptables
    nftables = SharedTableDataplane(names.TABLE, states.desired_part, states.absent_part, others, states.warnings,
                                    address_names=name_addresses, set_origin=partial(set_origin, node))
    if manager.stale_flows:
        of_rules, of_table = manager.stale_flows
        iptables, nftables = iptables._replace(stale_flows=of_rules), nftables._replace(stale_flows=of_table)
        # Flows of the old dataplane stay if the new one has the same rule for them.
        if options.state == "present" and options.nftables:
            iptables = iptables._replace(
                stale_flows=lambda current, absent: of_rules(current, states.desired_state(absent.family, None))
                if absent.tables else [])
        elif options.state == "present":
            nftables = nftables._replace(
                stale_flows=lambda family, before, after: of_table(
                    family, before, NftTable({}, {**after.chains, **states.desired_part(family).chains})))
    if options.nftables:
        return nftables._replace(replaces=iptables if is_both else None)
    return iptables._replace(replaces=nftables)


class _States:
    """Renders the rules of a manager for each dataplane. Nothing changes in a family that Felix does not manage."""

    def __init__(self, manager: Manager, options: CalicoOptions) -> None:
        self._manager, self._options = manager, options
        self._families = options.families or FAMILIES
        self.warnings: list[str] = []

    def desired_state(self, family: str, tool: Iptables | None) -> DesiredState:
        """Return the desired state in iptables."""
        if family not in self._families:
            return DesiredState(family, {})
        return render_state(self._desired(family, tool is None or tool.random_fully), self._options)

    def absent_state(self, family: str, _current: Tables) -> DesiredState:
        """Return the absent state in iptables."""
        if family not in self._families:
            return DesiredState(family, {})
        return render_state(self._manager.absent(family), self._options)

    def desired_part(self, family: str) -> DesiredPart:
        """Return the desired state in nftables."""
        return render_part(self._desired(family, True), self._options) if family in self._families else DesiredPart()

    def absent_part(self, family: str) -> DesiredPart:
        """Return the absent state in nftables."""
        if family not in self._families:
            return DesiredPart()
        return render_part(self._manager.absent(family), self._options)

    def _desired(self, family: str, random_fully: bool) -> ManagerRules:
        rules, warnings = self._manager.desired(family, random_fully)
        self.warnings += [*self._manager.input_warnings, *warnings]
        return rules


def replaces_other_dataplane(options: CalicoOptions, node: NodeState) -> bool:
    """Return whether a run removes the module's rules from the dataplane that the options do not name.

    What Felix has left there is its own business, unless the run takes over. Saved files do not show whether it runs.
    """
    if options.saves or not (options.nftables or names.TABLE in node.table_names()):
        return False
    if options.state == "absent":
        return True
    return (options.takeover or not other_programs_of(options, node)) and not table_error(node)


def other_agents(node: NodeState, manages_table: bool = False) -> list[OtherProgram]:
    """Return the programs in this network namespace that write Calico's rules.

    A table ``calico`` that no module has created is a sign of Felix, too, except for a run that manages that table.
    """
    programs = running_owners(node, has_services=False)
    if not manages_table and names.TABLE in node.table_names():
        table = in_nftables(node)
        if table.of_felix or not table.of_calico:
            programs.append(OtherProgram("Calico in nftables mode", f"nftables table {names.TABLE}"))
    if BPF_INTERFACE in node.interfaces():
        programs.append(OtherProgram("Calico's eBPF dataplane", f"interface {BPF_INTERFACE}"))
    return programs


def other_programs_of(options: CalicoOptions, node: NodeState) -> list[OtherProgram]:
    """Return the programs that keep a run without ``takeover`` from writing Calico's rules."""
    return other_agents(node, manages_table=options.nftables or options.state == "absent")
