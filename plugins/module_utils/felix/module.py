# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the runs of all Felix modules have in common."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial

from ansible_collections.metal.nodenet.plugins.module_utils.felix.address_names import address_names
from ansible_collections.metal.nodenet.plugins.module_utils.felix.ip_pools import Pool
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.iptables import Iptables
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.programs import (
    FELIX_PROGRAMS,
    OtherProgram,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import DesiredState
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.iptables.dataplane import IptablesDataplane

#: (family, whether iptables supports --random-fully) to the desired state and warnings.
Desired = Callable[[str, bool], "tuple[DesiredState, list[str]]"]


def state_provider(node: NodeState, families: Sequence[str] | None, desired: Desired,
                   absent: Callable[[str], DesiredState], input_warnings: Sequence[str] = (),
                   pools: Sequence[Pool] = ()) -> IptablesDataplane:
    """Return the state provider of one manager.

    ``families``: those that Felix manages, None for all. Nothing changes in the others. ``input_warnings`` are for runs
    that need the desired state. ``pools`` have the names for effects on connections.
    """
    warnings: list[str] = []

    def desired_state(family: str, tool: Iptables | None) -> DesiredState:
        if families and family not in families:
            return DesiredState(family, {})
        state, found = desired(family, tool is None or tool.random_fully)
        warnings.extend([*input_warnings, *found])
        return state

    return IptablesDataplane(desired_state, lambda family, _current: absent(family), partial(other_agents, node),
                             warnings, address_names=partial(address_names, pools=pools))


def other_agents(node: NodeState) -> list[OtherProgram]:
    """Return the programs in this network namespace that write Calico's rules."""
    found = node.programs(FELIX_PROGRAMS)
    if "calico" in node.table_names():
        found.append(OtherProgram("Calico in nftables mode", "nftables table calico"))
    if "bpfin.cali" in node.interfaces():
        found.append(OtherProgram("Calico's eBPF dataplane", "interface bpfin.cali"))
    return found
