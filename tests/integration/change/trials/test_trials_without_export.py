# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Without an export, the node's rules and pods show the addresses of the cluster's API server and DNS."""

from __future__ import annotations

import socket
import subprocess
from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.commands import steps, trials
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.results import as_json, from_json
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.trials.shown_services import ShownServices
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_files import SavedState
from support.fakes.programs import process, running
from support.harness.node import node
from support.networks.own_pods import PORT, ROUTER, own_pods
from support.networks.tried_site import SiteService
from support.packets.servers import CountingServers

API, DNS, DNS_POD, MAIL = "default/kubernetes", "kube-system/kube-dns", "kube-system/dns-1", "mail/smtp-0"


@pytest.fixture
def stack():
    with ExitStack() as created:
        yield created


@pytest.fixture
def site(stack):
    """One node with two pods. Its router is the endpoint of both Services."""
    created = stack.enter_context(own_pods(1))
    created.start(MAIL, 1, 25)
    CountingServers(stack).start(created.link.router, ROUTER, 53, socket.SOCK_DGRAM)
    return created


def write_as_kube_proxy(site, mode, dns_endpoint=ROUTER):
    """Copy the rules from another node. The module would leave a record of its objects, which kube-proxy does not."""
    services = {API: SiteService(1, PORT, [ROUTER]), DNS: SiteService(10, 53, [dns_endpoint], "UDP"),
                "shop/resolver": SiteService(5, 53, [ROUTER], "UDP")}
    objects = [item for name, service in services.items() for item in service.objects(name)]
    with node() as other:
        result = other.module(mode=mode, families=["ipv4"], services=objects[::3], endpoint_slices=objects[1::3])
        assert not result.get("failed"), result["msg"]
        if mode == "iptables":
            site.nodes[1].load("ipv4", other.save("ipv4"))
        else:
            site.nodes[1].exec("nft", "-f", "-", text=other.exec("nft", "list", "table", "ip", "kube-proxy"))


def start_program(stack, pod, path, resolver, api_server):
    """Run a process with the environment and the resolv.conf of a container, in a mount namespace of its own."""
    path.write_text(resolver)
    script = (f"mount --bind {path} /etc/resolv.conf; exec env KUBERNETES_SERVICE_HOST={api_server} "
              f"KUBERNETES_SERVICE_PORT={PORT} sh -c 'echo; exec sleep 600'")
    started = stack.enter_context(process(pod, ["unshare", "--mount", "sh", "-ec", script], stdout=subprocess.PIPE))
    with started.stdout:
        assert started.stdout.readline()


def look_and_try(site, tmp_path):
    """Return the entries and targets that work before a write, and what the node cannot try."""
    options = {"cidrs": ["198.18.0.0/24"], "state_dir": str(tmp_path / "state")}
    looked = site.nodes[1].run_module(steps, {
        "steps": [{"name": "service_loop_block", "module": "service_loop_block", "options": options}],
        "outlook": {"compares_all": False, "expectations": None, "effects": None, "is_pinned": False,
                    "built_in": {"node_names": ["node1"], "pools": []}}})
    if not looked["built_in"]:
        return [], looked["untried"]
    order = from_json(looked["built_in"])._replace(seconds=60)
    order = from_json(site.nodes[1].run_module(trials, {"order": as_json(order), "phase": "before"})["order"])
    names = {entry.expectation.text: entry.expectation.target.name for entry in order.entries}
    return [(names[trial.entry], trial.target.label) for trial in order.trials if trial.has_worked], looked["untried"]


@pytest.mark.parametrize("mode", ["iptables", "nftables"])
def test_the_rules_of_kube_proxy_show_both(site, tmp_path, mode):
    write_as_kube_proxy(site, mode)
    assert look_and_try(site, tmp_path) == ([(API, f"10.96.0.1 {PORT}/tcp"), (DNS, "10.96.0.10 53/udp")], "")
    site.end(MAIL)
    site.end(DNS_POD)
    assert look_and_try(site, tmp_path) == ([], "the API server and DNS (the node has no pod that could connect)")


def test_the_virtual_servers_of_ipvs_show_both(tmp_path):
    of_services = ["10.96.0.1,tcp:443", "10.96.0.10,udp:53", "10.96.7.1,tcp:443", "10.96.7.7,udp:53"]
    of_balancers = ["10.0.0.1,tcp:443", "10.0.0.2,udp:53"]
    servers = [f"-{member.partition(',')[2][0]} {member.partition(',')[0]}:{member.partition(':')[2]}"
               for member in (*of_balancers, *of_services)]
    files = {"iptables-save": ["*nat", ":KUBE-SERVICES - [0:0]", ":KUBE-NODE-PORT - [0:0]",
                               "-A KUBE-SERVICES -m addrtype --dst-type LOCAL -j KUBE-NODE-PORT", "COMMIT"],
             "ipset-save": ["create KUBE-CLUSTER-IP hash:ip,port family inet hashsize 1024 maxelem 65536",
                            *(f"add KUBE-CLUSTER-IP {member}" for member in of_services)],
             "ipvsadm-save": [line for key in servers
                              for line in (f"-A {key} -s rr", f"-a {key} -r 10.244.1.2:53 -m -w 1")]}
    for suffix, lines in files.items():
        (tmp_path / f"node1.{suffix}").write_text("\n".join([*lines, ""]))
    shown = ShownServices(SavedState(str(tmp_path / "node1")), list)
    assert [(port.name, port.cluster_ip, port.port, len(port.endpoints))
            for port in (*shown.api_server(), *shown.dns())] == [(API, "10.96.0.1", 443, 1), ("", "10.96.0.10", 53, 1)]


def test_without_kube_proxy_most_pods_show_both(site, stack, tmp_path):
    assert look_and_try(site, tmp_path) == (
        [], "the API server and DNS (no export, rule or pod of the node shows the address)")
    # The pod of the cluster's DNS has the nameserver of the node's network.
    start_program(stack, site.pod(DNS_POD), tmp_path / "dns", "nameserver 192.0.2.2\nsearch example.org\n", ROUTER)
    assert look_and_try(site, tmp_path) == (
        [(API, f"{ROUTER} {PORT}/tcp")], "DNS (no export, rule or pod of the node shows the address)")
    of_kubelet = f"nameserver {ROUTER}\nsearch mail.svc.cluster.local svc.cluster.local\n"
    start_program(stack, site.pod(MAIL), tmp_path / "mail", of_kubelet, ROUTER)
    start_program(stack, site.start("shop/odd", 1, 26), tmp_path / "odd", of_kubelet, "192.0.2.0")
    assert look_and_try(site, tmp_path) == ([(API, f"{ROUTER} {PORT}/tcp"), ("", f"{ROUTER} 53/udp")], "")


@pytest.mark.slow
def test_with_the_inventory_of_the_readme_a_write_that_breaks_dns_is_rolled_back(site, stack, tmp_path):
    def forward(query):
        """Answer like a server that asks the router, with SERVFAIL if that fails."""
        return query if site.source_of(DNS_POD) else query[:3] + b"\x02" + query[4:]

    fleet = site.fleet(tmp_path, node_egress=[])
    assert "Not tried on node1: the API server and DNS (no export" in fleet.run("site.yml").ok().flat
    CountingServers(stack).start(site.pod(DNS_POD), "10.244.1.2", 53, socket.SOCK_DGRAM, forward)
    write_as_kube_proxy(site, "iptables", "10.244.1.2")
    stack.enter_context(running("kube-proxy", site.nodes[1], tmp_path))
    # No review can see this firewall.
    site.link.router.iptables("-A", "INPUT", "-s", "192.0.2.31", "-j", "REJECT")
    run = fleet.run("site.yml", node_egress=[{"from": "kube-system/*", "address": "192.0.2.31"}])
    run.failed("rolled back node1", f"to {DNS} at 10.96.0.10:53/udp worked before the write, and got SERVFAIL",
               "It works again")
    assert site.source_of(DNS_POD) == "192.0.2.11" and "Not tried" not in run.flat
