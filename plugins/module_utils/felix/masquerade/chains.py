# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Chains and IP sets of Felix's masquerade manager.

It masquerades packets from an IP pool with ``natOutgoing`` to addresses outside all pools.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

from ...messages import short_repr
from ...netfilter.model import IPV4
from ...netfilter.rules.addresses import Network
from .. import names, shared_chains
from ..desired import AddressSet, ManagerRules, RuleChain, net_set
from ..ip_pools import Pool
from ..options import BPF, POOLS_AND_HOSTS, MasqueradeOptions, NatOptions
from ..rule import DESTINATION, OUT, RETURN, SOURCE, InSet, Interface, Marked, Match, Ports, Protocol, Rule, Snat, jump

_OWNED_CHAINS = frozenset((names.NAT_OUTGOING,))
_OWNED_SET_IDS = (names.MASQ_POOLS, names.NETWORK_POOLS, names.ALL_POOLS)
#: Names from before Calico 2, which masqueraded only IPv4.
_OLD_SETS = frozenset(("felix-masq-ipam-pools", "felix-all-ipam-pools"))
# These read the rules of both dataplanes.
_translates = re.compile(r"-j (MASQUERADE|SNAT)\b|counter (masquerade|snat)\b").search
_address = re.compile(r"(?:--to-source|snat to) ([0-9.]+)").search
_ports = re.compile(r"(?:--to-ports |masquerade to :?|(?:--to-source|snat to) [0-9.]+:)(\d+(?:-\d+)?)").search
_interface = re.compile(r'(?:^| )(?:-o |oifname ")([^ "]+)').search
_is_random = re.compile(r"--random-fully|fully-random").search


def desired_rules(pools: Iterable[Pool], options: MasqueradeOptions, family: str,
                  hosts: Sequence[Network] = ()) -> tuple[ManagerRules, list[str]]:
    """Return the desired state of one family, and warnings.

    ``hosts``: the addresses of the cluster's hosts, for the option ``exclusions``.
    """
    family_pools = [pool for pool in pools if pool.network.family == family]
    active = any(pool.masquerade for pool in family_pools)
    chain = RuleChain(names.NAT_OUTGOING, _rules(options, family) if active else [])
    rules = ManagerRules(family, "nat", _OWNED_CHAINS, [chain], _shared(_loopback_rule(options), jump(chain.name)),
                         _sets(family_pools, options, family, hosts), _owned_sets(family, options.excludes_hosts))
    return rules, _warnings(options, family, active, hosts)


def absent_rules(family: str) -> ManagerRules:
    """Return the absent state of one family, without the chains and sets of any Calico version."""
    return ManagerRules(family, "nat", _OWNED_CHAINS, shared=_shared(), owned_sets=_owned_sets(family, all_hosts=True))


def settings_in(rules: Iterable[str]) -> dict[str, str]:
    """Return the options that the rules of ``cali-nat-outgoing`` show."""
    settings = {}
    not_random = set()
    for rule in rules:
        if not _translates(rule):
            continue
        if address := _address(rule):
            settings["nat_outgoing_address"] = address[1]
        if ports := _ports(rule):
            settings["nat_port_range"] = ports[1].replace("-", ":")
        if interface := _interface(rule):
            settings["interface_filter"] = interface[1].replace("*", "+")
        if names.ALL_HOSTS in rule:
            settings["exclusions"] = POOLS_AND_HOSTS
        if "-m mark " in rule:
            settings["dataplane"] = BPF
        if not _is_random(rule):
            not_random.add("SNATFullyRandom=false" if address else "MASQFullyRandom=false")
    if not_random:
        settings["feature_detect_override"] = ",".join(sorted(not_random))
    return settings


def _owned_sets(family: str, all_hosts: bool) -> frozenset[str]:
    """Return the names of this manager's sets in all Calico versions.

    Felix also uses the set of all hosts, for IPIP tunnels. It is ours only if an option needs it, and in the absent
    state.
    """
    ids = _OWNED_SET_IDS + ((names.ALL_HOSTS,) if all_hosts else ())
    owned = frozenset(names.set_name(family, set_id) for set_id in ids)
    return owned | _OLD_SETS if family == IPV4 else owned


def _warnings(options: MasqueradeOptions, family: str, active: bool, hosts: Sequence[Network]) -> list[str]:
    warnings = []
    if active and options.nat_outgoing_address and family != IPV4:
        warnings.append(f"nat_outgoing_address: {options.nat_outgoing_address!r} is for IPv4 only; IPv6 packets get "
                        "the address of the interface")
    if active and not options.random_fully:
        warnings.append(f"{family}: the installed iptables does not support --random-fully; masquerading without it")
    if options.excludes_hosts and not hosts:
        warnings.append(f"exclusions: {short_repr(options.exclusions)} excludes no host, because hosts is empty")
    return warnings


def _shared(loopback: Rule | None = None, outgoing: Rule | None = None) -> dict[str, dict[int, Rule | None]]:
    return {names.POSTROUTING: {shared_chains.POSTROUTING_LOOPBACK: loopback,
                                shared_chains.POSTROUTING_OUTGOING: outgoing}}


def _loopback_rule(options: NatOptions) -> Rule | None:
    """Return the rule of the eBPF dataplane for packets that a pod sends to itself through a service."""
    mark = options.version.bpf_loopback
    if mark is None or not options.bpf:
        return None
    return Rule((Marked(mark),), Snat("", None, options.random_masquerade), shared_chains.LOOPBACK_COMMENT)


def _sets(pools: Sequence[Pool], options: MasqueradeOptions, family: str,
          hosts: Sequence[Network]) -> list[AddressSet]:
    if options.bpf and (family == IPV4 or not options.version.bpf_ipv6_sets):
        return []
    all_pools = [pool.network for pool in pools if not (pool.lb_only and options.version.excludes_lb_only)]
    masquerading = [pool.network for pool in pools if pool.masquerade]
    sets = [net_set(family, options.version.network_pools_id, all_pools, options.max_ipset_size),
            net_set(family, names.MASQ_POOLS, masquerading, options.max_ipset_size)]
    if options.excludes_hosts:
        sets.append(net_set(family, names.ALL_HOSTS, hosts, options.max_ipset_size))
    return sets


def _rules(options: MasqueradeOptions, family: str) -> list[Rule]:
    match, name = _matches(options, family), options.interface_filter
    interface = (Interface(OUT, name.removesuffix("+"), name.endswith("+")),) if name else ()
    rules = []
    # The port range is for TCP and UDP. If no port of it is free, RETURN keeps the packet from getting any other port.
    for protocol in ("tcp", "udp") if options.ports else ():
        with_protocol = (*match, Protocol(protocol), *interface)
        rules += [Rule(with_protocol, _action(options, family, options.ports)), Rule(with_protocol, RETURN)]
    return [*rules, Rule((*match, *interface), _action(options, family, None))]


def _matches(options: MasqueradeOptions, family: str) -> tuple[Match, ...]:
    if options.bpf:
        return (Marked(options.version.bpf_outgoing),)
    excluded = [options.version.network_pools_id] + ([names.ALL_HOSTS] if options.excludes_hosts else [])
    return (InSet(SOURCE, names.set_name(family, names.MASQ_POOLS)),
            *(InSet(DESTINATION, names.set_name(family, set_id), negated=True) for set_id in excluded))


def _action(options: MasqueradeOptions, family: str, ports: Ports | None) -> Snat:
    if options.nat_outgoing_address and family == IPV4:
        return Snat(options.nat_outgoing_address, ports, options.random_snat)
    return Snat("", ports, options.random_masquerade)
