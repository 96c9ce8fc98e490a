# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What IPVS does with packets to a virtual server."""

from __future__ import annotations

from collections.abc import Iterator
from functools import cached_property

from ...netfilter.ipvs import Servers, is_ipv6_server, split_key, split_port, weight_of
from ...netfilter.model import IPV6
from ..model.actions import translate_destination
from ..model.assumptions import Assumption
from ..model.limits import check_branches
from ..model.packets import DESTINATION, DESTINATION_PORT, PROTOCOL, Branch, Step
from ..model.ranges import ANY, members, single
from ..model.rules import ACCEPT, DNAT, REJECT, UNKNOWN, RuleVerdict
from ..model.splits import in_field, split_all
from ..model.values import address_number, network_ranges, protocol_number

#: What steps have as their table.
IPVS_TABLE = "ipvs"
#: IPVS sees packets between the chains before this priority and the others.
IPVS_PRIORITIES = {"INPUT": 99, "OUTPUT": -98}


class Balancer:
    """The virtual servers of one address family. False if there are none."""

    def __init__(self, servers: Servers, family: str) -> None:
        self.servers = {key: one for key, one in servers.items() if is_ipv6_server(key) == (family == IPV6)}
        self._mark_suffix = " -6" * (family == IPV6)

    def __bool__(self) -> bool:
        return bool(self.servers)

    @cached_property
    def _index(self) -> tuple[list[int], dict[int, list[str]]]:
        keys: dict[int, list[str]] = {}
        # A server with port 0 takes the packets that no other one has taken.
        for key in sorted(self.servers, key=lambda one: one.endswith(":0")):
            if address := split_key(key)[1]:
                keys.setdefault(address_number(address), []).append(key)
        return sorted(keys), keys

    @cached_property
    def real_addresses(self) -> set[int]:
        """The addresses that get new connections."""
        return {address_number(split_port(target)[0]) for server in self.servers.values()
                for target, text in server.real_servers.items() if weight_of(text)}

    def balance(self, branch: Branch, hook: str) -> tuple[list[RuleVerdict], list[Branch]]:
        """Return the verdicts about packets to a virtual server, and the other packets."""
        if branch.request is not None:
            if branch.is_reply or not branch.request.by_ipvs:
                return [], [branch]
            first = branch.request.packets
            return [RuleVerdict(ACCEPT, branch.restrict(DESTINATION, first.destination).restrict(
                DESTINATION_PORT, first.destination_port)._replace(by_ipvs=True))], []
        if (key := f"-f {branch.mark}{self._mark_suffix}") in self.servers:
            return list(self._schedule(branch, hook, key)), []
        verdicts: list[RuleVerdict] = []
        # Like kube-proxy's own rules, its servers make no difference between services for the observer.
        others = [branch._replace(observer=None)]
        addresses, keys = self._index
        for key in (one for address in members(addresses, branch.packets.destination) for one in keys[address]):
            protocol, address, port = split_key(key)
            parts = [split_all(one, [in_field(DESTINATION, network_ranges(address)),
                                     in_field(PROTOCOL, single(protocol_number(protocol))),
                                     in_field(DESTINATION_PORT, single(port) if port else ANY)]) for one in others]
            others = [one for _matching, rest in parts for one in rest]
            verdicts += [one for matching, _rest in parts if matching
                         for one in self._schedule(matching._replace(observer=branch.observer), hook, key)]
            check_branches(len(verdicts) + len(others))
        return verdicts, [one._replace(observer=branch.observer) for one in others]

    def _schedule(self, branch: Branch, hook: str, key: str) -> Iterator[RuleVerdict]:
        server = self.servers[key]
        step = Step(hook, IPVS_TABLE, " ".join(map(str, (split_key(key)[0], *key.split(" ")[1:]))), 1, "")
        weights = {target: 1 if server.scheduler == "rr" else weight_of(text)
                   for target, text in sorted(server.real_servers.items()) if weight_of(text)}
        if not weights:
            yield RuleVerdict(REJECT, branch.after(step._replace(rule="no real server with a weight", effect=REJECT)))
        total = sum(weights.values())
        for position, (target, weight) in enumerate(weights.items(), 1):
            text, (address, port) = server.real_servers[target], split_port(target)
            step = step._replace(position=position, rule=f"{server.options} -r {target} {text}")
            if server.scheduler in ("rr", "wrr") or len(weights) == 1:
                one = branch._replace(share=branch.share * weight / total)
            else:
                choice = Assumption(f"it selects {target}", f"the scheduler {server.scheduler}")
                one = branch._replace(assumptions=(*branch.assumptions, (choice, True)))
            # With direct routing, tunnels, or without connection tracking, replies take ways that are not evaluated.
            if not text.startswith("-m") or not branch.is_tracked or branch.original:
                yield RuleVerdict(UNKNOWN, one.after(step._replace(effect=UNKNOWN)))
            else:
                yield from translate_destination(one.after(step._replace(effect=DNAT))._replace(by_ipvs=True),
                                                 network_ranges(address), single(port) if port else ())
            if branch.is_sample and one.share < branch.share:
                return
