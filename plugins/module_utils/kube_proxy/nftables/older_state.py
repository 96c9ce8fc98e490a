# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Recognise a table that kube-proxy wrote for an older state of the cluster.

Such a table is complete. It differs from the desired one only by whole endpoints and whole service ports.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from ...netfilter.nftables.model import MAP, NftTable
from ...netfilter.nftables.plan import TablePlan
from ...netfilter.nftables.spelling import normalize
from ...netfilter.rules.addresses import family_of, parse_address
from . import names

_REJECT = f"goto {names.REJECT}"
#: The sets and maps of fixed names whose elements depend on Services and endpoints.
_SERVICE_SETS = (names.CLUSTER_IPS, names.HAIRPIN_CONNECTIONS, names.SERVICE_IPS, names.SERVICE_NODEPORTS,
                 names.NO_ENDPOINT_SERVICES, names.NO_ENDPOINT_NODEPORTS, names.FIREWALL_IPS, names.LOCALHOST_REJECTS)
_MARK = rf"(?:jump {names.MARK_FOR_MASQUERADE}|meta mark set meta mark \| \w+)"

_targets = re.compile(r"goto ([^\s,]+/[^\s,]*)").findall
_dnat = re.compile(r"meta l4proto (\w+) dnat to \[?([0-9a-f.:]+)\]?:(\d+)").fullmatch
_choice = re.compile(r"(?:meta l4proto (\w+) dnat ip6? to )?numgen random mod (\d+) v?map \{ (.+) \}").fullmatch
_masquerade = re.compile(rf"ip6? daddr \S+(?: \w+ dport \d+)?(?: (?:ip6? saddr|iifname) != \S+)? {_MARK}").fullmatch
_firewall = re.compile(r"ip6? saddr != [0-9a-f.:/, -]+ drop").fullmatch
#: All rules of a chain for external traffic, with the traffic policy Cluster and with Local.
_external_cluster = re.compile(rf"{_MARK}\ngoto service-\S+").fullmatch
_external_local = re.compile(rf"(?:(?:ip6? saddr|iifname) \S+ goto service-\S+\n)?fib saddr type local {_MARK}\n"
                             r"fib saddr type local goto service-\S+(\ngoto local-\S+)?").fullmatch


@dataclass
class _Port:
    """What a table has for one service port."""

    #: Verdicts by frontend: to endpoints, for lack of endpoints, and to the check of source ranges.
    served: dict[str, str] = field(default_factory=dict)
    refused: dict[str, str] = field(default_factory=dict)
    restricted: dict[str, str] = field(default_factory=dict)
    #: Normalized rules by chain. kube-proxy flushes unused chains and deletes them later, so empty ones do not count.
    chains: dict[str, list[str]] = field(default_factory=dict)
    affinity_sets: set[str] = field(default_factory=set)

    @property
    def frontends(self) -> set[str]:
        """The keys of all frontends."""
        return {*self.served, *self.refused}

    def has_chain(self, *prefixes: str) -> bool:
        """Return whether the name of a chain has one of the prefixes."""
        return any(name.startswith(prefixes) for name in self.chains)


def is_older_table(plan: TablePlan) -> bool:
    """Return whether the current table is that of an older state of the cluster. True if the plan changes nothing."""
    if not plan:
        return True
    before, after = plan.before, plan.after
    if before is None or after is None or not _changes_only_services(plan):
        return False
    old, new = _ports(before), _ports(after)
    addresses = {_address(key) for port in old.values() for key in port.frontends}
    cluster_ips = before.sets[names.CLUSTER_IPS].elements.keys()
    return (cluster_ips <= addresses
            and all(any(_address(key) in cluster_ips for key in port.frontends) for port in old.values())
            and _rejects_own_node_ports(before)
            and _has_older_hairpins(before, after, old.values(), new.values())
            and all(port == new.get(name)
                    or (_is_complete(port, before, new.get(name))
                        and (name not in new or _is_same_service(port, new[name])))
                    for name, port in old.items()))


def _changes_only_services(plan: TablePlan) -> bool:
    return (not plan.changes_flags
            and all(names.is_of_service(one.name) and not (one.before and one.before.declaration)
                    for one in plan.chains)
            and all(not one.is_replaced and (names.is_of_service(one.name)
                                             or (one.name in _SERVICE_SETS and one.before and one.after))
                    for one in plan.sets))


def _rejects_own_node_ports(table: NftTable) -> bool:
    """Return whether the map for loopback addresses, if there is one, has the node ports of the other maps."""
    if names.LOCALHOST_REJECTS not in table.sets:
        return True
    chains = {key: names.LOCALHOST_REJECT_PREFIX + key.partition(" ")[0]
              for name in (names.SERVICE_NODEPORTS, names.NO_ENDPOINT_NODEPORTS) for key in table.sets[name].elements}
    return table.sets[names.LOCALHOST_REJECTS].elements == {
        key: f": goto {chain}" for key, chain in chains.items() if chain in table.chains}


def _ports(table: NftTable) -> dict[str, _Port]:
    """Return the content of a table by the name of the service port."""
    ports: dict[str, _Port] = defaultdict(_Port)
    for name, one in table.sets.items():
        if names.is_of_service(name):
            ports[names.service_in(name)].affinity_sets.add(name)
        elif one.kind == MAP and name in _SERVICE_SETS and name != names.LOCALHOST_REJECTS:
            for key, rest in one.elements.items():
                port = ports[names.service_in(rest)]
                verdicts = (port.served if name in (names.SERVICE_IPS, names.SERVICE_NODEPORTS)
                            else port.restricted if name == names.FIREWALL_IPS else port.refused)
                verdicts[key] = rest.rpartition(": ")[2]
    for name, chain in table.chains.items():
        if chain.rules and names.is_of_service(name):
            ports[names.service_in(name)].chains[name] = [normalize(rule) for rule in chain.rules]
    return dict(ports)


def _address(key: str) -> str:
    return key.partition(" ")[0]


# --- a service port in both states ---

def _is_same_service(old: _Port, new: _Port) -> bool:
    """Return whether everything is equal that does not depend on endpoints."""
    if old.served and new.served and bool(old.affinity_sets) != bool(new.affinity_sets):
        return False
    return (old.frontends == new.frontends and old.restricted == new.restricted
            and all(new.served.get(key, verdict) == verdict for key, verdict in old.served.items())
            # Only the traffic policy Local drops traffic.
            and not any(verdict == "drop" and other.served.get(key, "").startswith("goto service-")
                        for one, other in ((old, new), (new, old)) for key, verdict in one.refused.items())
            and all(_without_endpoints(name, rules) == _without_endpoints(name, new.chains[name])
                    for name, rules in old.chains.items() if name in new.chains))


def _without_endpoints(chain: str, rules: Sequence[str]) -> list[str]:
    if chain.startswith(("service-", "local-")):
        return [rule for rule in rules if _masquerade(rule)]
    return [rule for rule in rules if not rule.startswith("goto local-")]


# --- a service port in the older state ---

def _used_chains(port: _Port) -> set[str]:
    return {target for texts in (port.served.values(), port.restricted.values(), *port.chains.values())
            for text in texts for target in _targets(text)}


def _is_complete(port: _Port, table: NftTable, desired: _Port | None) -> bool:
    """Return whether a service port has all elements, chains and sets that kube-proxy writes, and no others."""
    used = _used_chains(port)
    if desired:
        # Nothing leads to the chain for external IPs that a feature gate refuses.
        used |= (desired.chains.keys() - _used_chains(desired)) & port.chains.keys()
    affinity_sets = {_affinity_set(name) for name in port.chains if name.startswith("endpoint-")}
    return (used == port.chains.keys() and (not port.affinity_sets or port.affinity_sets == affinity_sets)
            and all(_is_complete_frontend(key, port, table) for key in port.frontends)
            and all(_is_complete_chain(name, port, table) for name in port.chains))


def _is_complete_frontend(key: str, port: _Port, table: NftTable) -> bool:
    served, refused = port.served.get(key, ""), port.refused.get(key)
    if refused == _REJECT:
        return not port.served and set(port.refused.values()) == {_REJECT}
    if served.startswith("goto external-"):
        has_endpoints = port.chains.get(served.partition(" ")[2], [""])[-1].startswith("goto ")
        return refused == (None if has_endpoints else "drop")
    if _address(key) not in table.sets[names.CLUSTER_IPS].elements:
        return False
    if served:
        return refused is None and served.startswith(("goto service-", "goto local-"))
    return refused == "drop" and not port.has_chain("local-")


def _is_complete_chain(name: str, port: _Port, table: NftTable) -> bool:
    rules, kind = port.chains[name], name.partition("-")[0]
    text = "\n".join(rules)
    ip = "ip6" if "type ipv6_addr" in table.sets[names.CLUSTER_IPS].declaration else "ip"
    has_hairpin_set = names.HAIRPIN_CONNECTIONS in table.sets
    if kind == "firewall":
        return bool(_firewall(text))
    if kind == "external":
        local = _external_local(text)
        return bool(local[1]) == port.has_chain("local-") if local else bool(_external_cluster(text))
    if kind == "endpoint":
        found = _dnat(rules[-1])
        return found is not None and _is_named_after(name, *found.groups()) and rules[:-1] == [
            *([] if has_hairpin_set else [f"{ip} saddr {found[2]} jump {names.MARK_FOR_MASQUERADE}"]),
            *([f"update @{_affinity_set(name)} {{ {ip} saddr }}"] if port.affinity_sets else [])]
    targets = _targets(rules[-1])
    affinity = [f"{ip} saddr @{_affinity_set(one)} goto {one}" for one in targets if port.affinity_sets]
    return (_is_complete_choice(name, rules[-1]) and bool(targets) == (bool(port.affinity_sets) or not has_hairpin_set)
            and rules[1 if _masquerade(rules[0]) else 0:-1] == affinity)


def _is_complete_choice(chain: str, rule: str) -> bool:
    """Return whether a rule gives each of its endpoints an equal share of all connections."""
    single, choice = _dnat(rule), _choice(rule)
    if choice is None:
        return single is not None and single[1] == _protocol(chain)
    entries = [entry.partition(" : ") for entry in choice[3].split(", ")]
    endpoints = {endpoint for _number, _colon, endpoint in entries}
    return (len(endpoints) == int(choice[2])
            and [number for number, _colon, _endpoint in entries] == [str(one) for one in range(len(endpoints))]
            and (choice[1] == _protocol(chain) or all(one.startswith("goto endpoint-") for one in endpoints)))


def _is_named_after(chain: str, protocol: str, address: str, port: str) -> bool:
    """Return whether a chain has the name for an endpoint. A very long name lacks its end."""
    host, _slash, number = chain.rpartition("__")[2].partition("/")
    host = host.replace(".", ":") if ":" in address else host
    return protocol == _protocol(chain) and (
        chain.endswith("...") or (bool(family_of(host)) and (parse_address(host).text, number) == (address, port)))


def _protocol(chain: str) -> str:
    return "".join(chain.split("/")[2:3])


def _affinity_set(endpoint_chain: str) -> str:
    return f"affinity-{endpoint_chain.partition('-')[2]}"


# --- connections of endpoints to themselves ---

def _has_older_hairpins(before: NftTable, after: NftTable, old: Iterable[_Port], new: Iterable[_Port]) -> bool:
    """Return whether elements for hairpin connections come and go only with their endpoints."""
    if names.HAIRPIN_CONNECTIONS not in after.sets:
        return True
    current, desired = (set(table.sets[names.HAIRPIN_CONNECTIONS].elements) for table in (before, after))
    endpoints = _hairpin_keys(old)
    return desired & endpoints <= current <= endpoints and (current - desired).isdisjoint(_hairpin_keys(new))


def _hairpin_keys(ports: Iterable[_Port]) -> set[str]:
    """Return the element that each endpoint has if it is on this node."""
    keys = set()
    for rule in (rules[-1] for port in ports for rules in port.chains.values()):
        single, choice = _dnat(rule), _choice(rule)
        if single:
            keys.add(f"{single[2]} . {single[2]} . {single[1]} . {single[3]}")
        elif choice:
            keys.update(f"{address} . {address} . {choice[1]} . {number}"
                        for address, number in re.findall(r": (\S+) \. (\d+)", choice[3]))
    return keys
