# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the new floating IPs whose pods have a network policy of Calico or kube-router.

Another node takes a floating IP for an address outside the cluster, and masquerades the connections of its pods. The
policy then sees that node as the client. A trace shows whether a policy is in force: it keeps some client from the pod.
"""

from __future__ import annotations

import time
from collections.abc import Mapping

from ..felix.effects.programs import is_of_policy
from ..messages import first_names, one_line
from ..netfilter.errors import NetfilterError
from ..netfilter.model import FAMILIES
from ..netfilter.rules.addresses import family_of
from ..node_state.state import NodeState
from ..reconcile.all_rules import read_all_rules
from ..trace.evaluate.connection import arrival_interface
from ..trace.evaluate.path import trace
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.host import Addresses
from ..trace.model.packets import NEW, Packets, Step
from ..trace.model.ranges import ANY, complement, interface_names, single, union
from ..trace.model.rules import ACCEPT
from ..trace.model.values import CLIENT_PORTS, INTERNET, address_number, network_ranges

#: The time limit for the traces of one family.
_SECONDS = 30
#: Stands for the uplink of a node without a default route.
_SOME_UPLINK = "eth0"
_EFFECT = "Pods of other nodes arrive there with the address of their node, so a policy cannot tell them from that node"


def policy_warnings(before: Mapping[str, str], after: Mapping[str, str], node: NodeState) -> list[str]:
    """Return the warnings for a run. Both mappings have the internal address of each floating IP."""
    new = {external: internal for external, internal in after.items() if before.get(external) != internal}
    externals = []
    try:
        for family in FAMILIES:
            if own := {external: internal for external, internal in new.items() if family_of(external) == family}:
                externals += _with_policy(node, family, own)
    except NetfilterError as error:
        return [f"it is unknown whether the pods of the new floating IPs have network policies: {one_line(error)}. "
                f"{_EFFECT}"]
    if not externals:
        return []
    return [f"a network policy protects the pod of the floating IP {first_names(externals)}. {_EFFECT}"]


def _with_policy(node: NodeState, family: str, mappings: Mapping[str, str]) -> list[str]:
    routed, _notes = read_all_rules(node, family, with_proxy_table=False)
    if not any(is_of_policy(Step("", table, chain, 0, "")) for table, model in routed.models.items()
               for chain in model.chains):
        return []
    # Without routes, the sources of all clients pass the check of the reverse path.
    present = routed.unfiltered()
    rules = RuleSet(family, present.tables, Addresses.of_node(node, family), present.find_set, native=present.native)
    uplink = arrival_interface(routed, network_ranges(INTERNET[family]))
    deadline, externals = time.monotonic() + _SECONDS, []
    for external, internal in mappings.items():
        if time.monotonic() > deadline:
            raise NetfilterError(f"the traces have reached their time limit of {_SECONDS} seconds")
        pod = single(address_number(internal))
        packets = Packets(complement(union([rules.received, pod])), pod, source_port=CLIENT_PORTS, state=NEW,
                          in_interface=interface_names(_SOME_UPLINK) if uplink == ANY else uplink,
                          out_interface=arrival_interface(routed, pod))
        if any(verdict != ACCEPT and is_of_policy(branch.all_steps()[-1])
               for verdict, branch in trace(rules, packets, record=True) if branch.steps):
            externals.append(external)
    return externals
