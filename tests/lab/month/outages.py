# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Faults that certainly break or open a connection. Each is a context manager that plants one, and then repairs it."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import NamedTuple

from lab.month.connections import (
    Connection,
    to_admin_port,
    to_app,
    to_database,
    to_floating_ip,
    to_host_port,
    to_outside,
    to_web,
)
from lab.month.expectations import RULES, TABLE
from lab.month.workloads import FLOATING_IP, HOST_PORT, SMTP, Workloads, other
from lab.network import OUTSIDE, node_address, server_address
from lab.objects import SERVER_PORT
from lab.readme_site import ReadmeSite


class Outage(NamedTuple):
    """What a fault breaks, and what the audit must say about it."""

    #: The node whose traffic it breaks.
    number: int
    connection: Connection
    #: A finding about that node must fail the audit, have one of these codes, and contain the text.
    codes: tuple[str, ...]
    text: str = ""


@contextmanager
def _changed(site: ReadmeSite, host: str, command: str, undo: str) -> Iterator[None]:
    site.exec(host, "sh", "-ec", command)
    yield
    site.exec(host, "sh", "-ec", undo)


@contextmanager
def proxy_down(site: ReadmeSite, pods: Workloads, number: int) -> Iterator[Outage]:
    """kube-proxy has ended, and all endpoints of a Service have moved since."""
    site.proxies[f"node{number}"].stop()
    for _pod in tuple(pods.app):
        pods.replace_app_pod(other(number))
    pods.end_terminating()
    yield Outage(number, to_app(pods, number), ("stale", "not-delivered"), "default/app")
    site.proxies[f"node{number}"].start()


@contextmanager
def service_flushed(site: ReadmeSite, _pods: Workloads, number: int) -> Iterator[Outage]:
    """The chain of a Service is empty. kube-proxy runs, but only writes the Services that change."""
    rules = site.rules(f"node{number}")
    [chain] = re.findall(rf"-A KUBE-SERVICES .*default/web{other(number)}:.* -j (KUBE-SVC-\w+)", rules)
    site.on_console(f"node{number}", f"iptables -w -t nat -F {chain}")
    yield Outage(number, to_web(number, other(number)), ("missing", "changed", "not-delivered"),
                 f"default/web{other(number)}")
    site.proxies[f"node{number}"].start()


@contextmanager
def host_port_flushed(site: ReadmeSite, pods: Workloads, number: int) -> Iterator[Outage]:
    """The rules of the plugin portmap are gone."""
    site.on_console(f"node{number}", "iptables -w -t nat -F CNI-HOSTPORT-DNAT")
    yield Outage(number, to_host_port(number), ("host-port-missing",), str(HOST_PORT))
    pods.start_ingress(number)
    pods.replace_job(number, has_host_port=False)


@contextmanager
def floating_ip_dropped(site: ReadmeSite, pods: Workloads, _number: int) -> Iterator[Outage]:
    """A firewall drops the packets to the floating IP."""
    number, rule = pods.node_of(SMTP), f"PREROUTING -t raw -w -d {FLOATING_IP} -j DROP"
    with _changed(site, f"node{number}", f"iptables -I {rule}", f"iptables -D {rule}"):
        yield Outage(number, to_floating_ip(FLOATING_IP), ("floating-ip-unreachable",), FLOATING_IP)


@contextmanager
def floating_ip_taken(site: ReadmeSite, pods: Workloads, _number: int) -> Iterator[Outage]:
    """The node without the pod holds the floating IP and attracts its packets, as after a failover of keepalived."""
    number = other(pods.node_of(SMTP))
    address, route = f"{FLOATING_IP}/32 dev eth0", f"{FLOATING_IP}/32 via {node_address(number)}"
    with (_changed(site, f"node{number}", f"ip address add {address}", f"ip address delete {address}"),
          _changed(site, "client", f"ip route add {route}", f"ip route delete {route}")):
        yield Outage(other(number), to_floating_ip(FLOATING_IP), ("floating-ip-taken",), f"address of node{number}")


@contextmanager
def floating_ip_dead(_site: ReadmeSite, pods: Workloads, _number: int) -> Iterator[Outage]:
    """The pod of the floating IP has got another address since the run. The next run is the repair."""
    number = pods.node_of(SMTP)
    pods.start_smtp(number)
    yield Outage(number, to_floating_ip(FLOATING_IP), ("floating-ip-dead", "not-delivered"), FLOATING_IP)


@contextmanager
def forwarding_off(site: ReadmeSite, _pods: Workloads, number: int) -> Iterator[Outage]:
    """The node forwards nothing."""
    with _changed(site, f"node{number}", "sysctl net.ipv4.ip_forward=0", "sysctl net.ipv4.ip_forward=1"):
        yield Outage(number, to_web(number, other(number)), ("forwarding-off",))


@contextmanager
def bridge_unfiltered(site: ReadmeSite, _pods: Workloads, number: int) -> Iterator[Outage]:
    """Replies between the pods of a node bypass netfilter."""
    sysctl = "sysctl net.bridge.bridge-nf-call-iptables"
    with _changed(site, f"node{number}", f"{sysctl}=0", f"{sysctl}=1"):
        yield Outage(number, to_web(number, number), ("bridge-netfilter-off",))


@contextmanager
def endpoint_dropped(site: ReadmeSite, _pods: Workloads, number: int) -> Iterator[Outage]:
    """A table of nftables drops the forwarded packets to an endpoint."""
    with _with_rule(site, number, "forward priority 10", f"ip daddr {server_address(other(number))} drop"):
        yield Outage(number, to_web(number, other(number)), ("blocked",), "firewall")


@contextmanager
def route_discards(site: ReadmeSite, _pods: Workloads, number: int) -> Iterator[Outage]:
    """The route to the pods of the other node discards their packets."""
    network = f"10.244.{other(number)}.0/24"
    with _changed(site, f"node{number}", f"ip route replace blackhole {network}",
                  f"ip route replace {network} via {node_address(other(number))}"):
        yield Outage(number, to_web(number, other(number)), ("no-route", "no-peer-route"), network)


def _with_rule(site: ReadmeSite, number: int, hook: str, rule: str) -> AbstractContextManager[None]:
    table = f"table inet firewall {{ chain own {{ type filter hook {hook}; {rule}; }}; }}"
    return _changed(site, f"node{number}", f"nft '{table}'", "nft delete table inet firewall")


def _without_rule(site: ReadmeSite, number: int, chain: str) -> AbstractContextManager[None]:
    return _changed(site, f"node{number}", f"nft flush chain {TABLE} {chain}",
                    f"nft add rule {TABLE} {chain} {RULES[chain]}")


@contextmanager
def server_dropped(site: ReadmeSite, _pods: Workloads, number: int) -> Iterator[Outage]:
    """A firewall drops the packets to the server outside. Only an expectation says that pods need it."""
    with _with_rule(site, number, "forward priority 10", f"ip daddr {OUTSIDE} tcp dport {SERVER_PORT} drop"):
        yield Outage(number, to_outside(number), ("expectation-fails",), "firewall")


@contextmanager
def server_untracked(site: ReadmeSite, _pods: Workloads, number: int) -> Iterator[Outage]:
    """The packets to that server are not tracked, so nothing masquerades them."""
    with _with_rule(site, number, "prerouting priority -300", f"ip daddr {OUTSIDE} tcp dport {SERVER_PORT} notrack"):
        yield Outage(number, to_outside(number), ("expectation-fails",), "notrack")


@contextmanager
def admin_port_opened(site: ReadmeSite, _pods: Workloads, number: int) -> Iterator[Outage]:
    """The rule that closes a port of the node is gone."""
    with _without_rule(site, number, "input"):
        yield Outage(number, to_admin_port(number), ("forbidden-open",), "expect:admin")


@contextmanager
def database_opened(site: ReadmeSite, _pods: Workloads, number: int) -> Iterator[Outage]:
    """The rule that keeps pods from a server is gone."""
    with _without_rule(site, number, "forward"):
        yield Outage(number, to_database(number), ("forbidden-open",), "expect:database")


OUTAGES: dict[str, Callable[[ReadmeSite, Workloads, int], AbstractContextManager[Outage]]] = {
    plant.__name__: plant for plant in (
        proxy_down, service_flushed, host_port_flushed, floating_ip_dropped, floating_ip_taken, floating_ip_dead,
        forwarding_off, bridge_unfiltered, endpoint_dropped, route_discards, server_dropped, server_untracked,
        admin_port_opened, database_opened)}
