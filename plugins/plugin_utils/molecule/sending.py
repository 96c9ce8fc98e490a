# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Sends the packets of all checks."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from itertools import chain, product

from ...module_utils.messages import first_names
from .checks import Check
from .containers import CLIENT_TABLE, LED_TABLE, Containers, on_each
from .entries.egress import KEPT_SOURCE
from .export import family
from .network import GATEWAY, NODE_END, port_of
from .plan import Plan
from .settings import ScenarioError

#: Checks that a container runs at the same time, each in a thread.
_BATCH = 100
_TABLE = "molecule-verify"
_AS_CNI = "type nat hook postrouting priority 100"
#: After the chain of ``node_ingress``, and before all translations and the filters of kube-proxy.
_BEHIND_FILTER = "type filter hook prerouting priority -120"
_REFUSING = ("ct state new meta l4proto tcp reject with tcp reset", "ct state new meta l4proto udp reject")
_IP = {4: "ip", 6: "ip6"}
_STOP_SERVERS = ("timeout", "20", "sh", "-c", "while pkill -f 'packets.py [s]tand-in-at'; do sleep 0.05; done")


def send_checks(plan: Plan, containers: Containers) -> list[tuple[Check, str]]:
    """Test one node after the other. Return the checks that fail, each with what has happened."""
    failed: list[tuple[Check, str]] = []
    with ExitStack() as cleanup:
        _adapt_to_programs(plan, _start_servers(plan, containers, cleanup))
        for position, node in enumerate(plan.nodes):
            # An earlier run must not decide where a packet goes.
            for name in (node.name, GATEWAY):
                containers.run(name, "conntrack", "--flush")
            # The client outside sends everything to this node, and packets that the node returns go back to it.
            containers.run(GATEWAY, "ip", "-batch", "-", stdin="".join(
                f"route replace default via {address} dev {port_of(position)} table {table}\n"
                for address in NODE_END.values() for table in (CLIENT_TABLE, "main")))
            checks = [check for check in plan.checks.all if check.host == node.host]
            with _leading(containers, plan.network[node.name]["led_addresses"], port_of(position)):
                failed += _send_on(containers, node.name, checks)
    return failed


def _send_on(containers: Containers, node: str, checks: Sequence[Check]) -> Iterator[tuple[Check, str]]:
    """Yield those of a node's checks that fail. Those of its filter come last, because they need other rules."""
    usual, of_filter = ([check for check in checks if check.is_of_filter == flag] for flag in (False, True))
    for own, hook, rules in ((usual, _AS_CNI, _masquerading(usual)), (of_filter, _BEHIND_FILTER, _REFUSING)):
        if own:
            with _with_rules(containers, node, hook, rules):
                senders = dict.fromkeys([node, GATEWAY, *(check.sender for check in own)])
                yield from chain(*on_each(senders, partial(_send, containers, own)).values())


@contextmanager
def _leading(containers: Containers, addresses: Mapping[str, bool], port: str) -> Iterator[None]:
    """Let the gateway send these addresses to the node at a port. See ``Network.lead_to``."""
    routes = [f"{address} table {LED_TABLE} dev {port}" + ("" if by_neighbours else f" via {NODE_END[family(address)]}")
              for address, by_neighbours in addresses.items()]
    with ExitStack() as cleanup:
        if routes:
            # The gateway must not remember an answer to an earlier run.
            containers.run(GATEWAY, "ip", "neighbour", "flush", "dev", port)
            containers.run(GATEWAY, "ip", "-batch", "-", stdin="".join(f"route replace {route}\n" for route in routes))
            cleanup.callback(containers.run, GATEWAY, "ip", "-batch", "-",
                             stdin="".join(f"route delete {route}\n" for route in routes))
        yield


def _masquerading(checks: Sequence[Check]) -> list[str]:
    """Masquerade the connections that must keep their source, as a CNI would. Otherwise they would need no rule."""
    ends = [(check.request["source"], check.request["to"].split()[1]) for check in checks
            if check.kind.startswith(KEPT_SOURCE)]
    return [f"{_IP[family(pod)]} saddr {pod} {_IP[family(pod)]} daddr {server} masquerade" for pod, server in ends]


@contextmanager
def _with_rules(containers: Containers, node: str, hook: str, rules: Sequence[str]) -> Iterator[None]:
    """Give a node a chain with these rules, if there are any."""
    with ExitStack() as cleanup:
        if rules:
            containers.run(node, "nft", "-f", "-", stdin="\n".join([
                f"table inet {_TABLE} {{", "chain checks {", hook, *rules, "}", "}", ""]))
            cleanup.callback(containers.run, node, "nft", "delete", "table", "inet", _TABLE)
        yield


def _start_servers(plan: Plan, containers: Containers, cleanup: ExitStack) -> set[str]:
    """Start the stand-ins on the host network. Return ``PROTOCOL ADDRESS PORT`` where another program listens."""
    in_use: set[str] = set()
    for node in plan.nodes:
        if places := [f"{protocol} {address} {port}" for protocol, address, port
                      in product(("tcp", "udp"), node.addresses, plan.network[node.name]["ports"])]:
            containers.run(node.name, *_STOP_SERVERS)
            cleanup.callback(containers.run, node.name, *_STOP_SERVERS)
            in_use.update(containers.run(node.name, "packets.py", "stand-in-at", *places).splitlines())
    return in_use


def _adapt_to_programs(plan: Plan, in_use: set[str]) -> None:
    """A program such as sshd accepts a connection, but does not say whom it has seen."""
    hosts = {check.host for check in plan.checks.all}
    for check in list(plan.checks.all):
        protocol = check.request["to"].split()[0]
        if in_use.isdisjoint(f"{protocol} {server}" for server in check.servers):
            continue
        if protocol == "tcp":
            check.request["handshake"] = True
            plan.checks.left_out["all but the TCP handshake, where a program of the container listens"].add(
                check.subject)
        else:
            plan.checks.all.remove(check)
            plan.checks.left_out["UDP ports on which a program of the container listens"].add(check.subject)
    if untested := sorted(hosts - {check.host for check in plan.checks.all}):
        raise ScenarioError(f"there is nothing to test on {first_names(untested)}, because programs listen on "
                            f"{first_names(sorted(in_use))}")


def _send(containers: Containers, checks: Sequence[Check], sender: str) -> list[tuple[Check, str]]:
    """Return those of a sender's checks that fail."""
    own, failed = [check for check in checks if check.sender == sender], []
    for start in range(0, len(own), _BATCH):
        batch = own[start:start + _BATCH]
        requests = json.dumps([check.request for check in batch])
        results = json.loads(containers.run(sender, "packets.py", "results", stdin=requests))
        failed += [(check, result) for check, (ok, result) in zip(batch, results, strict=True) if not ok]
    return failed
