# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The IP set of Felix's host IP manager, and the chains that use it if kube-proxy runs in IPVS mode."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from ansible_collections.metal.nodenet.plugins.module_utils.felix import matches, names
from ansible_collections.metal.nodenet.plugins.module_utils.felix.desired import ip_set, one_table
from ansible_collections.metal.nodenet.plugins.module_utils.felix.host_ips.objects import read_addresses
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import HostIPOptions
from ansible_collections.metal.nodenet.plugins.module_utils.felix.rule import FelixRule, render
from ansible_collections.metal.nodenet.plugins.module_utils.felix.values import port_range
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import Chain, DesiredState

_OWNED_CHAINS = frozenset((names.FORWARD_CHECK, names.SET_ENDPOINT_MARK))

#: The number of ports in one multiport match; a range counts as two.
_MULTIPORT_SLOTS = 15


def desired_state(addresses: Iterable[tuple[str, str]], options: HostIPOptions,
                  family: str) -> tuple[DesiredState, list[str]]:
    """Return the desired state of one family, and warnings.

    ``addresses``: as for :func:`read_addresses`. Raises ``ValueError`` for an invalid address, and if the IP set has
    more members than fit. Felix has neither set nor chains with the eBPF dataplane.
    """
    if options.bpf:
        return absent_state(family), []
    members = frozenset(address for address, interface in read_addresses(addresses, family)
                        if options.is_host_interface(interface))
    name = names.set_name(family, names.THIS_HOST)
    warnings = [] if members else [f"{name} is empty: no interface of the host has an {family} address"]
    sets = [ip_set(name, "hash:ip", members, options.max_ipset_size)]
    # Without forward_check the chains may be Felix's, so they are not ours.
    owned = _OWNED_CHAINS if options.forward_check else frozenset()
    chains = [_set_endpoint_mark(options), _forward_check(options, family)] if options.forward_check else []
    return one_table(family, "filter", owned, chains, sets=sets, owned_sets=frozenset((name,))), warnings


def absent_state(family: str) -> DesiredState:
    """Return the absent state of one family."""
    return one_table(family, "filter", _OWNED_CHAINS, owned_sets=frozenset((names.set_name(family, names.THIS_HOST),)))


def multiport_lists(ranges: Sequence[int | str]) -> list[str]:
    """Return ports and ranges as the values of as few multiport matches as their order allows."""
    lists: list[list[str]] = []
    free_slots = 0
    for value in ranges:
        low, high = port_range("nodeport_ranges", value)
        text, slots = (str(low), 1) if low == high else (f"{low}:{high}", 2)
        if slots > free_slots:
            lists.append([])
            free_slots = _MULTIPORT_SLOTS
        lists[-1].append(text)
        free_slots -= slots
    return [",".join(ports) for ports in lists]


def _forward_check(options: HostIPOptions, family: str) -> Chain:
    this_host = names.set_name(family, names.THIS_HOST)
    rules = [FelixRule((matches.conntrack_state("RELATED,ESTABLISHED"), matches.RETURN))]
    for ports in multiport_lists(options.nodeport_ranges):
        for protocol in ("tcp", "udp"):
            rules.append(FelixRule((matches.protocol(protocol), matches.destination_ports(ports),
                                    matches.in_set(this_host, "dst"), matches.goto(names.SET_ENDPOINT_MARK)),
                                   "To kubernetes NodePort service"))
    rules.append(FelixRule((matches.not_in_set(this_host, "dst"), matches.jump(names.SET_ENDPOINT_MARK)),
                           "To kubernetes service"))
    return Chain(names.FORWARD_CHECK, render(names.FORWARD_CHECK, rules, options.rule_hashes))


def _set_endpoint_mark(options: HostIPOptions) -> Chain:
    """Return the chain as Felix writes it for a node without endpoints.

    On a node with Felix it has a rule for each endpoint, so an existing chain keeps its rules.
    """
    rules = [FelixRule((matches.in_interface(f"{prefix}+"), matches.DROP), "Unknown endpoint")
             for prefix in options.workload_prefixes]
    rules.append(FelixRule((matches.set_mark(options.no_endpoint_mark),), "Non-Cali endpoint mark"))
    return Chain(names.SET_ENDPOINT_MARK, render(names.SET_ENDPOINT_MARK, rules, options.rule_hashes),
                 exists_only=True)
