# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Selects the UDP flows that keep an earlier ``nat_outgoing_address`` after it has left the node.

A flow keeps its source as long as its pod sends packets. When an address is removed, the kernel deletes the flows of
MASQUERADE, which IPv6 always uses, but not those of SNAT. That is often long after the rule has changed, so a runtime
file lists the addresses of the node that the rule has had. An address that is only routed to the node is never listed,
because nothing shows whether its flows work.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from ...netfilter.kernel.conntrack import FlowSelector, find_flows
from ...netfilter.model import IPV4
from ...reconcile.context import RunContext
from ...reconcile.dataplane import DataplanePlan
from ...runtime_files import read_runtime_file, write_runtime_file
from .. import names

_FILE = "nat-addresses"
_sources_in = re.compile(r"(?:--to-source|snat(?: ip)? to) ([0-9.]+)").findall
_CHAINS = {"iptables": names.NAT_OUTGOING, "nftables": names.nft_chain("nat", names.NAT_OUTGOING)}


def released_flows(of_pools: Sequence[FlowSelector], desired_address: str, context: RunContext,
                   plans: Sequence[DataplanePlan]) -> list[FlowSelector]:
    """Return the selectors of these flows. Except in check mode, update the list of addresses.

    ``of_pools``: the result of ``unmasqueraded_flows`` for IPv4. Flows are read only after a listed address has left.
    """
    if not of_pools or not context.node.is_live or IPV4 not in context.families():
        return []
    recorded = set(read_runtime_file(_FILE).get("addresses", ()))
    replaced, local = _current_sources(plans), set(context.node.addresses())
    addresses = recorded | ({desired_address, *replaced} & local)
    released = frozenset(addresses - local - {desired_address})
    selectors = []
    if released:
        selector = of_pools[0]._replace(released_addresses=released,
                                        reason=f"their source has left the node: {', '.join(sorted(released))}")
        # Until a rule is replaced, it can create further flows.
        if released & replaced or find_flows([selector]):
            selectors.append(selector)
        else:
            addresses -= released
    if addresses != recorded and not context.options.check_mode:
        write_runtime_file(_FILE, {"addresses": sorted(addresses)} if addresses else {})
    return selectors


def _current_sources(plans: Sequence[DataplanePlan]) -> set[str]:
    """Return the source addresses in the rules before a run that changes something."""
    return {address for plan in plans if plan for before, _after in plan.rules_in(_CHAINS[plan.name])
            for address in _sources_in("\n".join(before))}
