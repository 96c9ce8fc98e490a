# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares a node in IPVS mode with its desired state. Nothing is written in this mode, so there is no plan.

All that belongs to services is compared as lines, in the syntax of the tools that show it.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from itertools import groupby
from typing import Any, NamedTuple

from ..diagnosis.cause import NOT_DIAGNOSED
from ..finding import Message
from ..kube_proxy.arguments import ProxyParams
from ..kube_proxy.differences import FLUSHED, explain_kinds
from ..kube_proxy.ipvs.chains import ipvs_chains
from ..kube_proxy.ipvs.desired import ipvs_ports
from ..kube_proxy.ipvs.names import IPVS_INTERFACE, IPVS_SETS, IPVS_SYSCTLS, OUT_FILTER, STRICT_ARP_SYSCTLS, ipvs_set
from ..kube_proxy.module import options_for
from ..kube_proxy.objects.cluster import Cluster, read_cluster
from ..kube_proxy.options import ProxyOptions
from ..kube_proxy.service_ports import service_ports
from ..netfilter.diff_entry import DiffEntry, Section
from ..netfilter.errors import BackendError
from ..netfilter.ipvs import ACTIVE, SERVER_OPTIONS, Servers, is_ipv6_server, join_port, server_lines, split_key
from ..netfilter.kernel.iptables import base_name
from ..netfilter.model import IPV4, IPV6, Table, Tables
from ..netfilter.plan.tables import plan_family
from ..netfilter.rules.addresses import parse_address, parse_network
from ..netfilter.rules.compare import changed_rules
from ..netfilter.rules.text import target_of
from ..node_state.state import NodeState
from ..reconcile.additions.found import Additions
from ..reconcile.additions.iptables import state_with_additions
from ..reconcile.context import RunContext
from ..reconcile.dataplane import PlanSummary
from ..reconcile.differences import summarize_kinds
from ..reconcile.result import RunResult
from ..trace.parse.from_iptables import ipsets_in
from .ipvs_older_state import ADDRESS, is_older_state

_member = re.compile(r"([^,]+),(\w+):(\d+)").match


class Difference(NamedTuple):
    """A line that the node has too much, or one that it lacks."""

    owner: str
    removed: str
    added: str


def compare_ipvs(params: ProxyParams, cluster: Cluster, context: RunContext,
                 recent: Iterable[Sequence[Sequence[Any]]] = ()) -> tuple[RunResult, dict[str, list[Difference]]]:
    """Return the result, and the lines that differ in each family. Raises ``NetfilterError`` and ``ValueError``.

    ``recent``: for each service that has changed and that ``cluster`` lacks, the objects of all its states. kube-proxy
    changes servers and sets one by one, so a line may or may not exist unless all states agree.
    """
    node, warnings = context.node, context.warnings
    # Of two EndpointSlices that contradict each other, kube-proxy can use either.
    targets = {one for server in (node.virtual_servers() or {}).values()
               for one, text in server.real_servers.items() if text == ACTIVE}
    options = replace(options_for(params, cluster, context), is_programmed=lambda *endpoint: endpoint[2] in targets)
    states = [[read_cluster(objects, cluster.version) for objects in one] for one in recent]
    additions = Additions(context.newer) if context.newer else None
    desired: dict[str, str] = {}
    found = {IPV4: list(_sysctl_differences(node, params.strict_arp)), IPV6: []}
    for family in (one.family for one in context.tools()):
        render = partial(desired_lines, options, family, params.scheduler, warnings)
        required = render(cluster)
        allowed: dict[str, str] = {}
        for versions in (list(map(render, one)) for one in states):
            required.update(set.intersection(*(set(one.items()) for one in versions)))
            allowed.update(pair for one in versions for pair in one.items())
        desired.update(required)
        tables = node.rules(family, context.options.backend, (), context.allow_both)[0].dump.tables
        # kube-proxy skips a family that it cannot serve.
        if required or family == IPV4 or "KUBE-IPVS-FILTER" in tables.get("filter", Table({}, {})).chains:
            found[family] += _line_differences(node, family, tables, required, allowed, params.exclude_cidrs, warnings)
            found[family] += _rule_differences(options, family, tables, required, allowed, additions)
    if additions:
        found = {family: _without_additions(lines, node, additions) for family, lines in found.items()}
        warnings += additions.notes()
    warnings += cluster.warnings
    return _result(found, desired, params, context), found


def desired_lines(options: ProxyOptions, family: str, scheduler: str, warnings: list[Message],
                  cluster: Cluster) -> dict[str, str]:
    """Return the service port of each line."""
    services, lines = service_ports(cluster, options, family), {}
    warnings += services.warnings
    for port in ipvs_ports(services, options, family, scheduler):
        lines.update(dict.fromkeys([
            *(line for pair in port.servers.items() for line in server_lines(*pair)),
            *(f"add {ipvs_set(name, family)} {member}" for name, member in port.members),
            *(f"{ADDRESS} {member}" for name, member in port.members if name == "IPVS-IPS"),
            *(f"-A {OUT_FILTER} {rule}" for rule in port.drops)], port.name))
    return lines


def _line_differences(node: NodeState, family: str, tables: Tables, required: Mapping[str, str],
                      allowed: Mapping[str, str], excluded: Sequence[str],
                      warnings: list[Message]) -> list[Difference]:
    types = {ipvs_set(name, family): kind for name, (kind, _comment) in IPVS_SETS.items()}
    desired = {**required, **{f"create {name} {kind}": name for name, kind in types.items()}}
    current = {*_server_lines(node.virtual_servers() or {}, family, required, excluded),
               *(f"-A {OUT_FILTER} {rule}" for rule in tables.get("filter", Table({}, {})).chains.get(OUT_FILTER, ())),
               *(f"{ADDRESS} {one}" for one in node.link_addresses().get(IPVS_INTERFACE, ())
                 if (":" in one) == (family == IPV6) and not one.startswith("fe80:"))}
    unknown: tuple[str, ...] = ()
    if not node.link_addresses():
        unknown += (ADDRESS,)
        warnings.append(NOT_DIAGNOSED.message(f"the addresses of {IPVS_INTERFACE} are not "
                                              "compared without the output of ip addr in NODE.ip-addr"))
    try:
        for name, one in node.all_sets().items():
            current.update([f"create {name} {one.type}", *(f"add {name} {member}" for member in one.members)]
                           if name in types else ())
        if not node.all_sets() and any("--match-set" in dump.text for dump in node.dumps(family).values()):
            raise BackendError("rules use sets, but ipset is not installed or has printed none")
    except BackendError as error:
        unknown += ("add ", "create ")
        warnings.append(f"the sets of IPVS mode are not compared: {error}")
    extra = current - desired.keys() - allowed.keys()
    owners = {place: owner for line, owner in {**allowed, **required}.items()
              if extra and not (place := _place(line)).startswith("KUBE-")}
    return [*(Difference(owners.get(_place(line)) or _place(line), line, "") for line in extra),
            *(Difference(desired[line], "", line) for line in desired.keys() - current
              if not line.startswith(unknown))]


def _server_lines(servers: Servers, family: str, required: Collection[str], excluded: Sequence[str]) -> Iterator[str]:
    """Yield the lines of the virtual servers that kube-proxy manages, without real servers that are draining."""
    networks = [parse_network(one) for one in excluded]
    wanted = {line[3:].partition(" -s ")[0] for line in required if line.startswith("-A -")} if networks else ()
    for key, server in servers.items():
        if is_ipv6_server(key) != (family == IPV6) or key.startswith("-f") or (key not in wanted and any(
                one.contains(parse_address(split_key(key)[1])) for one in networks)):
            continue
        yield from (line for line in server_lines(key, server)
                    if not line.endswith(" -w 0") or f"{line[:-1]}1" in required)


def _place(line: str) -> str:
    """Return the address and port that a line is about; otherwise the name of its set or chain."""
    command, name, rest = line.split(" ", 2)
    if name in SERVER_OPTIONS.values():
        protocol, address, port = split_key(f"{name} {rest}")
        return f"{join_port(address, port)}/{protocol}"
    if command == "add" and "LOOP-BACK" not in name and (found := _member(rest)):
        return f"{join_port(found[1], found[3])}/{found[2]}"
    return line.rpartition(" ")[2] if line.startswith(ADDRESS) or name.endswith("IPVS-IPS") else name


def _rule_differences(options: ProxyOptions, family: str, tables: Tables, required: Mapping[str, str],
                      allowed: Mapping[str, str], additions: Additions | None) -> Iterator[Difference]:
    def users(lines: Mapping[str, str]) -> dict[str, set[str]]:
        by_set: dict[str, set[str]] = {}
        for line, owner in lines.items():
            if line.startswith("add "):
                by_set.setdefault(line.split(" ")[1], set()).add(owner)
        return by_set

    services = users(required)
    used = {name for table in tables.values() for chain, rules in table.chains.items() if chain != "KUBE-IPVS-FILTER"
            for rule in rules for name in ipsets_in(rule)}
    filled = services.keys() | (users(allowed).keys() & used)
    desired = ipvs_chains(options, family, [name for name in IPVS_SETS if ipvs_set(name, family) in filled])
    if additions:
        desired = state_with_additions(desired, tables, additions)
    for plan in plan_family(tables, desired).tables:
        changes = [*((one.chain.name, one.before or (), one.chain.rules) for one in plan.writes),
                   *((one.parent, one.before, one.after) for one in plan.edits)]
        for chain, before, after in changes:
            removed, added = changed_rules(before, after)
            head = f"{base_name(family)} -t {plan.table}"
            if not removed and not added:
                yield (Difference(chain, f"{head} {chain}: another order", f"{head} {chain}: the order of kube-proxy")
                       if before else Difference(chain, "", f"{head} -N {chain}"))
            yield from (Difference(chain, f"{head} -A {chain} {rule}", "") for rule in removed)
            for rule in added:
                owners = [one for name in ipsets_in(rule) for one in services.get(name, ())]
                yield from (Difference(owner, "", f"{head} -A {chain} {rule}") for owner in owners or [
                    chain if chain.startswith("KUBE-") else f"{chain}->{target_of(rule)}"])


def _without_additions(lines: Sequence[Difference], node: NodeState, additions: Additions) -> list[Difference]:
    """Record the unknown sets, and the unknown rules in the chain that is compared as lines. Return the other lines."""
    # The comparison has warned about sets that cannot be read.
    with suppress(BackendError):
        additions.others.update((f"set {name}", None) for name in node.all_sets()
                                if additions.version.is_unknown_name(name))
    prefix = f"-A {OUT_FILTER} "
    return [line for line in lines if not (line.removed.startswith(prefix) and additions.unknown_rules(
        OUT_FILTER, [line.removed[len(prefix):]], (), str.__eq__))]


def _sysctl_differences(node: NodeState, strict_arp: bool) -> Iterator[Difference]:
    for path, value in {**IPVS_SYSCTLS, **(STRICT_ARP_SYSCTLS if strict_arp else {})}.items():
        name = path.replace("/", ".")
        if node.sysctl(path) not in ("", value):
            yield Difference(name, f"{name} = {node.sysctl(path)}", f"{name} = {value}")


def _filled_sets(node: NodeState) -> set[str]:
    # The comparison has warned about sets that cannot be read.
    with suppress(BackendError):
        return {name for name, current in node.all_sets().items() if current.members}
    return set()


def _result(by_family: Mapping[str, Sequence[Difference]], desired: Mapping[str, str], params: ProxyParams,
            context: RunContext) -> RunResult:
    found = sorted({*by_family[IPV4], *by_family[IPV6]})
    if not found:
        return RunResult(PlanSummary(), timings=context.timer.timings)
    sides = {"removed": {one.removed for one in found} - {""}, "added": {one.added for one in found} - {""}}
    counts = {**PlanSummary().counts, "rules": {"changed": 0, **{side: len(lines) for side, lines in sides.items()}}}
    summary = PlanSummary(True, (), counts, hashlib.sha256(ascii(found).encode()).hexdigest())
    cause = None if context.node.virtual_servers() else FLUSHED.message("there are no virtual servers on this node")
    is_older = is_older_state(sides["removed"], sides["added"], desired, _filled_sets(context.node))
    differences = explain_kinds(params, context.node, summarize_kinds(found), cause, [is_older],
                                [family for family, lines in by_family.items() if lines])
    return RunResult(summary, [_diff(found, context.options.diff_limit)], timings=context.timer.timings,
                     differences=differences)


def _diff(found: Sequence[Difference], limit: int) -> DiffEntry:
    sections = []
    for owner, group in groupby(found[:limit or None], lambda one: one.owner):
        _owners, removed, added = zip(*group)
        sections.append(Section(owner, list(filter(None, removed)), list(filter(None, added))))
    note = f"only the first {limit} of {len(found)} lines (diff_limit)" if 0 < limit < len(found) else ""
    return DiffEntry("ipvs", sections, [section.name for section in sections], note)
