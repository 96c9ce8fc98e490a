# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Traces the connections of failed checks through the containers. A trace never decides whether a check fails."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain

from ...module_utils.commands.in_container import TracedEnd
from ...module_utils.expectations.results import BY_FLOATING_IP
from .checks import Check, FailureCause
from .containers import Containers
from .entries.calico import describe_claims, duplicate_text
from .entries.egress import KEPT_SOURCE, OUTGOING, SOURCE
from .network import GATEWAY
from .plan import Plan

#: A Node, and a connection that it gets: source, protocol, address and port.
_Hop = tuple[str, ...]


def find_causes(plan: Plan, containers: Containers, failed: Sequence[Check]) -> dict[int, FailureCause]:
    """Return the causes that are found, by the ``id`` of their checks. Raises ``ScenarioError``."""
    hosts = {node.name: node.host for node in plan.nodes}
    nodes = {host: name for name, host in hosts.items()}
    first: list[_Hop] = [(nodes[check.host], check.request.get("source", ""), *check.request["to"].split())
                         for check in failed]
    ends = _trace(containers, first)
    second = {hop: list(_next_hops(plan, hop, ends[hop])) for hop in first}
    ends.update(_trace(containers, chain(*second.values())))
    causes = {}
    for check, hop in zip(failed, first):
        stops = [FailureCause(hosts[place[0]], end.stop) for place in (hop, *second[hop]) for end in ends[place]
                 if end.stop]
        if check.must_pass and stops:
            causes[id(check)] = stops[0]
        elif wrong := _diverted_later(check, second[hop], ends):
            causes[id(check)] = FailureCause(hosts[wrong[0][0]], _diversion(plan, check, *wrong))
        elif text := next(filter(None, (_mistake(plan, check, hop, end) for end in ends[hop])), ""):
            causes[id(check)] = FailureCause(check.host, text)
    return causes


def _trace(containers: Containers, hops: Iterable[_Hop]) -> dict[_Hop, list[TracedEnd]]:
    by_node = defaultdict(list)
    for hop in dict.fromkeys(hops):
        by_node[hop[0]].append(hop)
    return {hop: list(map(TracedEnd._make, ends)) for node, own in by_node.items()
            for hop, ends in zip(own, containers.ask(node, "trace", [hop[1:] for hop in own]), strict=True)}


def _next_hops(plan: Plan, hop: _Hop, ends: Iterable[TracedEnd]) -> Iterator[_Hop]:
    node, _source, protocol, *_destination = hop
    for end in ends:
        receiver = plan.places.get(end.address, (GATEWAY, ""))[0]
        if not end.stop and receiver not in (node, GATEWAY):
            yield receiver, end.source, protocol, end.address, str(end.port)


def _diverted_later(check: Check, hops: Iterable[_Hop],
                    ends: Mapping[_Hop, Sequence[TracedEnd]]) -> tuple[_Hop, TracedEnd] | None:
    """Return the hop and the end of a connection that leaves for the right server, and gets to another one."""
    return next(((hop, end) for hop in hops for end in ends[hop] if "replies_from" in check.request and end.taken_by
                 and " ".join(hop[3:]) in check.servers and f"{end.address} {end.port}" not in check.servers), None)


def _diversion(plan: Plan, check: Check, hop: _Hop, end: TracedEnd) -> str:
    """Return what leads the connections to another server, and what to do if that has the same address."""
    node, address = hop[0], hop[3]
    text = (f"{end.taken_by or 'a rule'} takes the connections of {check.subject}, and leads them to {end.address} "
            f"{end.port}")
    if end.taken_by != f"{BY_FLOATING_IP} {address}":
        return text
    host = next(other.host for other in plan.nodes if other.name == node)
    claims = plan.claims.get(host, {}).get(address, ())
    if duplicate := duplicate_text(address, claims):
        return duplicate
    if check.subject == address:
        text = f"the rules lead the floating IP {address} to {end.address} instead of {check.servers[0].split()[0]}"
    if end.address not in {claim.internal for claim in claims}:
        return f"{text}. Neither the inventory nor the export says so. Look for this address in the playbook"
    return f"{text}. That address comes from {describe_claims(claims)}. Correct or remove it there"


def _mistake(plan: Plan, check: Check, hop: _Hop, end: TracedEnd) -> str:
    """Return how one end differs from what a check expects, if no rule is in its way."""
    node, source, _protocol, address, port = hop
    request, server = check.request, f"{end.address} {end.port}"
    if "replies_from" not in request:
        return "" if end.stop or check.must_pass else f"no rule blocks the connections of {check.subject}"
    if server not in check.servers:
        if server == f"{address} {port}":
            return f"no rule leads this address and port to a pod of {check.subject}"
        return _diversion(plan, check, hop, end)
    is_masqueraded = bool(source) and end.source != source
    of_other_nodes = chain(plan.network[GATEWAY]["absent_nodes"],
                           *(other.addresses for other in plan.nodes if other.name != node))
    if is_masqueraded and end.source in of_other_nodes:
        return f"{end.masquerading} to {end.source}, which another node has, so the replies go there"
    is_as_expected = (request.get("masqueraded", is_masqueraded) == is_masqueraded
                      and end.source in request.get("client_addresses", [end.source]))
    return "" if is_as_expected else _wrong_source(check, end)


def _wrong_source(check: Check, end: TracedEnd) -> str:
    if not check.kind.startswith((SOURCE, KEPT_SOURCE, OUTGOING)):
        return end.masquerading
    if end.source == check.request["source"]:
        return f"no rule sets the source for {check.subject}. Check that the playbook gets this entry"
    return f"another rule than that of {check.subject} sets the source: {end.masquerading}"
