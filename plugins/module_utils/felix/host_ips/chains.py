# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The IP set of Felix's host IP manager, and the chains that use it if kube-proxy runs in IPVS mode.

``cali-forward-check`` gets no jump. Without Felix's policy chains, it would drop what pods send to services.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from .. import names
from ..desired import AddressSet, ManagerRules, RuleChain
from ..options import HostIPOptions
from ..rule import DESTINATION, DROP, IN, RETURN, Call, Established, InSet, Interface, Ports, Protocol, Rule, SetMark
from ..values import port_range
from .objects import read_addresses

_OWNED_CHAINS = frozenset((names.FORWARD_CHECK, names.SET_ENDPOINT_MARK))

#: The number of ports in one multiport match; a range counts as two.
_MULTIPORT_SLOTS = 15


def desired_rules(addresses: Iterable[tuple[str, str]], options: HostIPOptions,
                  family: str) -> tuple[ManagerRules, list[str]]:
    """Return the desired state of one family, and warnings.

    ``addresses``: as for :func:`read_addresses`. Raises ``ValueError`` for an invalid address. Felix has neither
    set nor chains with the eBPF dataplane.
    """
    if options.bpf:
        return absent_rules(family), []
    members = frozenset(address for address, interface in read_addresses(addresses, family)
                        if options.is_host_interface(interface))
    name = names.set_name(family, names.THIS_HOST)
    warnings = [] if members else [f"{name} is empty: no interface of the host has an {family} address"]
    sets = [AddressSet(name, members, False, options.max_ipset_size)]
    # Without forward_check the chains may be Felix's, so they are not ours.
    owned = _OWNED_CHAINS if options.forward_check else frozenset()
    chains = [_set_endpoint_mark(options), _forward_check(options, family)] if options.forward_check else []
    return ManagerRules(family, "filter", owned, chains, sets=sets, owned_sets=frozenset((name,))), warnings


def absent_rules(family: str) -> ManagerRules:
    """Return the absent state of one family."""
    name = names.set_name(family, names.THIS_HOST)
    return ManagerRules(family, "filter", _OWNED_CHAINS, owned_sets=frozenset((name,)))


def multiport_lists(ranges: Sequence[int | str]) -> list[tuple[Ports, ...]]:
    """Return ports and ranges in as few multiport matches as their order allows. Felix splits them in nftables, too."""
    lists: list[list[Ports]] = []
    free_slots = 0
    for value in ranges:
        low, high = port_range("nodeport_ranges", value)
        slots = 1 if low == high else 2
        if slots > free_slots:
            lists.append([])
            free_slots = _MULTIPORT_SLOTS
        lists[-1].append((low, high))
        free_slots -= slots
    return [tuple(ports) for ports in lists]


def _forward_check(options: HostIPOptions, family: str) -> RuleChain:
    to_host = InSet(DESTINATION, names.set_name(family, names.THIS_HOST))
    to_mark = Call(names.SET_ENDPOINT_MARK)
    node_ports = [Rule((Protocol(protocol, ports), to_host), to_mark._replace(returns=False),
                       "To kubernetes NodePort service")
                  for ports in multiport_lists(options.nodeport_ranges) for protocol in ("tcp", "udp")]
    return RuleChain(names.FORWARD_CHECK, [
        Rule((Established(),), RETURN), *node_ports,
        Rule((to_host._replace(negated=True),), to_mark, "To kubernetes service")])


def _set_endpoint_mark(options: HostIPOptions) -> RuleChain:
    """Return the chain as Felix writes it for a node without endpoints.

    On a node with Felix it has a rule for each endpoint, so an existing chain keeps its rules.
    """
    rules = [Rule((Interface(IN, prefix, is_prefix=True),), DROP, "Unknown endpoint")
             for prefix in options.workload_prefixes]
    rules.append(Rule((), SetMark(options.no_endpoint_mark), "Non-Cali endpoint mark"))
    return RuleChain(names.SET_ENDPOINT_MARK, rules, exists_only=True)
