# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Audit and explain read the sockets in the namespaces of pods, and ask the health check node ports."""

from __future__ import annotations

import json
import socket
import subprocess
import sys
import threading
import time
from contextlib import ExitStack, suppress

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.workloads import POD
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import (
    STATE_REQUEST,
    audit_node,
    decompress,
    pack,
    unpack,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel import listeners
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.namespaces import run_in
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_capture import CapturedState
from ansible_collections.metal.nodenet.plugins.modules import node_audit
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.reduce import reduce_objects
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.workloads.objects import (
    ClusterWorkloads,
    read_marker,
)
from support.drivers.audits import audit_request, changes_between, with_changes
from support.drivers.explain import codes_of, explain
from support.fakes.programs import running
from support.harness.node import node
from support.networks.pod_network import PodNetwork
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, service
from support.samples.workloads import now, pod

NODE, ADDRESS, ADDRESS_6, HEALTH_PORT = "192.0.2.11", "10.244.1.5", "fd00:1::5", 30999
CODES = ("loopback-only", "not-listening", "health-check", "no-health-check")
WEB = pod("web", ADDRESS, ADDRESS_6)


class Site:
    """A node with the pod web, and a client pod."""

    def __init__(self, network, stack, folder):
        self.node, (self.pod, self.client), self.stack, self.folder = network.node, network.pod_nodes, stack, folder

    def listen(self, address, port=8080, kind=socket.SOCK_STREAM, only_ipv6=False, host=None):
        opened = self.stack.enter_context(
            (host or self.pod).new_socket(socket.AF_INET6 if ":" in address else socket.AF_INET, kind))
        if ":" in address:
            opened.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, only_ipv6)
        opened.bind((address, port))
        if kind == socket.SOCK_STREAM:
            opened.listen()
        return opened

    def apply(self, *pods, address=ADDRESS, protocol="TCP", targets=(8080,), where="node1", **spec):
        names, is_ipv6 = ("http", "metrics")[:len(targets)], ":" in address
        self.cluster_ip = "fd00:96::10" if is_ipv6 else "10.96.0.10"
        self.items = [
            {**kubernetes_node("node1", addresses=[{"type": "InternalIP", "address": NODE}]),
             "spec": {"podCIDRs": ["10.244.0.0/16", "fd00:1::/64"]}},
            service(clusterIP=self.cluster_ip, selector={"app": "web"}, **spec,
                    ports=[{"name": name, "port": 80 + at, "protocol": protocol} for at, name in enumerate(names)]),
            *(endpoint_slice(endpoint(address, node=where), name=name, port_name=name, port=target, protocol=protocol,
                             address_type="IPv6" if is_ipv6 else "IPv4") for name, target in zip(names, targets)),
            *pods, *([read_marker(POD, time.time())] if pods else ())]
        (self.folder / "cluster.json").write_text(json.dumps({"kind": "List", "items": self.items}))
        assert not self.node.module(cluster=str(self.folder / "cluster.json"), node_name="node1",
                                    **self.node.options).get("failed")

    def audit(self, changes=()):
        """Return the findings of these checks. The captured state must give the same ones."""
        request = with_changes(audit_request(reduce_objects(self.items)), changes)._replace(
            workloads=ClusterWorkloads(self.items).of_node("node1"), keep_state=True)
        live = self._run(request)
        again = audit_node(request._replace(states=[live["state"]], workloads=None, keep_state=False))
        findings, repeated = (response["modules"]["kube_nat_chains"]["findings"] for response in (live, again))
        assert findings == repeated
        assert not any("could not be checked" in finding["evidence"] for finding in findings), findings
        return [(finding["code"], finding["severity"], finding["evidence"]) for finding in findings
                if finding["code"] in CODES or "listeners of pods" in finding["evidence"]]

    def explain(self, destination="default/web", source="10.244.2.5", ports=()):
        response = self._run(STATE_REQUEST._replace(health_ports=ports))
        return explain(self.items, {"node1": CapturedState(decompress(response["state"]))}.get, source, destination)

    def _run(self, request):
        return unpack(self.node.run_module(node_audit, {"request": pack(request)})["response"])

    def connects(self):
        with suppress(ConnectionRefusedError), self.client.connect(self.cluster_ip, 80):
            return True
        return False

    def start_container(self, program):
        """Start a program as the first process of a PID namespace in the pod."""
        process = self.stack.enter_context(subprocess.Popen(
            ["ip", "netns", "exec", self.pod.name, "unshare", "--pid", "--fork", "--kill-child", sys.executable, "-c",
             f"{program}; print(flush=True); input()"], stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.stack.callback(process.kill)
        assert process.stdout.readline()


@pytest.fixture
def site(tmp_path):
    with ExitStack() as stack:
        host = stack.enter_context(node())
        host.add_interface("eth0", [f"{NODE}/24"])
        network = stack.enter_context(PodNetwork(host, 2))
        host.ip("route", "add", "default", "via", "192.0.2.99")
        yield Site(network, stack, tmp_path)


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize(("address", "options", "code", "text"), [
    ("127.0.0.1", {}, "loopback-only", "listens on targetPort 8080/tcp only at the loopback address 127.0.0.1"),
    ("::1", {}, "loopback-only", "only at the loopback address ::1"),
    ("::ffff:127.0.0.1", {}, "loopback-only", "only at the loopback address 127.0.0.1"),
    ("0.0.0.0", {"port": 3000}, "not-listening", "does not listen on targetPort 8080/tcp. It listens on 3000/tcp"),
    ("0.0.0.0", {"kind": socket.SOCK_DGRAM}, "not-listening", "It listens on 8080/udp"),
    ("::", {"only_ipv6": True}, "not-listening", "but not at its IPv4 address")])
def test_a_socket_that_misses_the_connections_is_broken(site, address, options, code, text):
    site.listen(address, **options)
    site.apply(WEB)
    assert not site.connects()
    [finding] = site.audit()
    assert finding[:2] == (code, "broken") and text in finding[2]
    answer = site.explain()
    assert answer.word == "no" and code in codes_of(answer, "node1") and text in str(answer.details)


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("address", ["0.0.0.0", "::", ADDRESS, f"::ffff:{ADDRESS}", "::ffff:0.0.0.0"])
def test_a_socket_that_gets_them_is_checked_and_quiet(site, address):
    site.listen(address)
    site.apply(WEB)
    assert site.connects() and not site.audit()
    answer = site.explain()
    assert answer.word == "yes" and "the listener" not in answer.unchecked


@pytest.mark.slow
@pytest.mark.parametrize(("address", "codes"), [("0.0.0.0", []), ("127.0.0.1", ["loopback-only"])])
def test_udp(site, address, codes):
    site.listen(address, kind=socket.SOCK_DGRAM)
    site.apply(WEB, protocol="UDP")
    assert [finding[0] for finding in site.audit()] == codes
    assert site.explain().word == ("no" if codes else "yes")


@pytest.mark.slow
@pytest.mark.parametrize(("address", "codes"), [("::", []), ("0.0.0.0", ["not-listening"])])
def test_ipv6(site, address, codes):
    site.node.ip("addr", "add", "fd00:1::1/64", "dev", "pod0", "nodad")
    site.pod.ip("addr", "add", f"{ADDRESS_6}/64", "dev", "eth0", "nodad")
    site.listen(address)
    site.apply(WEB, address=ADDRESS_6)
    assert [finding[0] for finding in site.audit()] == codes


@pytest.mark.slow
@pytest.mark.parametrize(("address", "port", "codes"), [
    ("0.0.0.0", 8080, []), ("127.0.0.1", 8080, ["loopback-only"]), ("0.0.0.0", 3000, ["not-listening"])])
def test_a_pod_in_the_network_of_the_node(site, address, port, codes):
    site.listen(address, port, host=site.node)
    site.apply(pod("web", NODE, hostNetwork=True), pod("other", NODE, hostNetwork=True, ready=False), address=NODE)
    assert site.connects() == (not codes)
    assert [finding[0] for finding in site.audit()] == codes
    assert codes_of(site.explain(), "node1") & set(CODES) == set(codes)


@pytest.mark.slow
def test_a_rule_of_the_node_can_redirect_the_port_of_such_a_pod(site):
    site.listen("0.0.0.0", 3000, host=site.node)
    site.apply(pod("web", NODE, hostNetwork=True), address=NODE)
    for chain in ("PREROUTING", "OUTPUT"):
        site.node.iptables("-t", "nat", "-A", chain, "-p", "tcp", "--dport", "8080", "-j", "REDIRECT", "--to", "3000")
    site.node.connect(NODE, 8080).close()
    assert [finding[1] for finding in site.audit()] == ["note"]


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("script", [
    "iptables-nft -t nat -A PREROUTING -p tcp -j REDIRECT --to-ports 15006",
    "iptables-legacy -w 30 -t nat -A PREROUTING -p tcp -j REDIRECT --to-ports 15006",
    "ip tuntap add tap0_kata mode tap", "ip addr flush dev eth0"])
def test_the_listener_behind_a_sidecar_or_in_a_sandbox_is_not_checked(site, script):
    site.listen("127.0.0.1")
    site.listen("0.0.0.0", 15006)
    site.pod.exec("sh", "-ec", script)
    site.apply(WEB)
    assert "REDIRECT" not in script or site.connects()
    assert [finding[:2] for finding in site.audit()] == [("not-diagnosed", "note")]
    answer = site.explain()
    assert answer.word == "yes" and "the listener" in answer.unchecked


@pytest.mark.slow
def test_an_unused_port_beside_one_that_works_is_a_note(site):
    site.listen("0.0.0.0")
    site.apply(WEB, targets=(8080, 9090))
    assert [finding[:2] for finding in site.audit()] == [("not-listening", "note")]
    assert site.explain("default/web:metrics").word == "no"


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("item", "severities"), [
    pytest.param(None, ["note"], id="new"),
    pytest.param(pod("web", ADDRESS, runtimeClassName="other"), ["note"], id="other runtime"),
    pytest.param(pod("web", ADDRESS, metadata={"deletionTimestamp": now()}), [], id="terminating"),
    pytest.param(pod("web", ADDRESS, ready=False), [], id="unready since"),
    pytest.param(pod("other", ADDRESS, namespace="shop"), [], id="address reused"),
    pytest.param(WEB, ["note"], id="idle")])
def test_a_pod_without_any_listener(site, item, severities):
    site.apply(item or pod("web", ADDRESS, started=now()))
    assert [finding[1] for finding in site.audit()] == severities


@pytest.mark.slow
def test_an_idle_pod_may_have_the_sockets_of_a_client(site):
    site.listen("0.0.0.0", 45000, socket.SOCK_DGRAM)
    site.listen("127.0.0.1", 6060)
    site.apply(WEB)
    assert [finding[1] for finding in site.audit()] == ["note"]
    assert site.explain().word == "no"


@pytest.mark.slow
def test_an_idle_pod_in_the_network_of_the_node(site):
    site.listen("0.0.0.0", 22, host=site.node)
    site.apply(pod("web", NODE, hostNetwork=True, ports=[{"containerPort": 8080}]), address=NODE)
    assert [finding[1] for finding in site.audit()] == ["note"]


@pytest.mark.parametrize(("protocol", "kind"), [("udp", socket.SOCK_DGRAM), ("tcp", socket.SOCK_STREAM)])
def test_a_kernel_without_socket_diagnostics_gives_the_same_listeners(site, monkeypatch, protocol, kind):
    for port, address in enumerate(("0.0.0.0", ADDRESS, "::", "::1", "::ffff:127.0.0.1"), 8080):
        site.listen(address, port, kind)
    with open(f"/run/netns/{site.pod.name}", "rb") as namespace:
        expected = run_in(namespace.fileno(), listeners.node_listeners)
        # No kernel has diagnostics for this number, so the refusal is real.
        monkeypatch.setitem(listeners._PROTOCOLS, protocol, (253, listeners._PROTOCOLS[protocol][1]))
        assert run_in(namespace.fileno(), listeners.node_listeners) == expected
    assert len(expected) == 5


@pytest.mark.slow
def test_a_container_that_has_restarted_since_the_pods_were_read_may_be_starting(site):
    site.apply(WEB)
    site.start_container("pass")
    [finding] = site.audit()
    assert finding[1] == "note" and finding[2].endswith("It may still be starting")


@pytest.mark.slow
def test_a_new_pod_that_listens_on_its_declared_ports_has_started(site):
    site.apply(pod("web", ADDRESS, started=now(), ports=[{"containerPort": 3000}]))
    site.start_container("import socket; server = socket.create_server(('', 3000))")
    assert [finding[:2] for finding in site.audit()] == [("not-listening", "broken")]


@pytest.mark.slow
def test_an_endpoint_that_changes_during_the_audit_is_left_out(site):
    site.listen("127.0.0.1")
    site.apply(WEB)
    before = reduce_objects(site.items)
    after = [{**item, "endpoints": []} if item["kind"] == "EndpointSlice" else item for item in before]
    assert site.audit() and not site.audit(changes_between(before, after, before))


@pytest.mark.slow
def test_explain_checks_the_port_of_a_pod(site):
    site.listen("0.0.0.0")
    site.apply(WEB)
    assert site.explain(f"{ADDRESS}:8080").word == "yes"
    assert "the pod default/web does not listen on port 81/tcp. It listens on 8080/tcp" in str(
        site.explain(f"{ADDRESS}:81").details)


def serve_health(site, response):
    """Answer each request on the health check node port with these bytes. With None, stay silent."""
    server = site.listen("0.0.0.0", HEALTH_PORT, host=site.node)

    def serve():
        with suppress(OSError):
            while True:
                with server.accept()[0] as connection:
                    connection.recv(4096)
                    connection.sendall(response)

    if response is not None:
        threading.Thread(target=serve, daemon=True).start()
        site.stack.callback(server.shutdown, socket.SHUT_RDWR)


def health(status, count, name="web"):
    body = {"service": {"namespace": "default", "name": name}, "localEndpoints": count}
    return f"HTTP/1.0 {status} Text\r\n\r\n{json.dumps(body)}".encode()


def apply_balancer(site, where="node1"):
    site.listen("0.0.0.0")
    site.apply(WEB, lb=["203.0.113.5"], externalTrafficPolicy="Local", healthCheckNodePort=HEALTH_PORT, where=where)


@pytest.mark.slow
@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize(("response", "where", "text"), [
    (health(200, 1), "node1", ""), (health(503, 0), "node2", ""), (health(200, 2), "node1", ""),
    (health(503, 0), "node1", "reports no endpoint, but there is one"),
    (health(200, 1), "node2", "reports endpoints, but this node has none"),
    (health(503, 1), "node1", "reports that kube-proxy is not healthy"),
    (health(200, 1, "other"), "node1", "for another Service"),
    (b"HTTP/1.0 200 OK\r\n\r\n" + b"[" * 9000, "node1", "answered by another program"),
    (None, "node1", "gives no answer")], ids=range(9))
def test_the_health_check_is_compared_with_the_local_endpoints(site, response, where, text):
    apply_balancer(site, where)
    serve_health(site, response)
    findings = site.audit()
    assert [finding[:2] for finding in findings] == ([("health-check", "warning")] if text else [])
    assert all(text in finding[2] for finding in findings)
    answer = site.explain(source="198.51.100.7", ports=[HEALTH_PORT])
    assert ("health-check" in codes_of(answer, "node1")) == bool(text)


@pytest.mark.slow
def test_a_closed_health_check_is_a_warning_only_beside_kube_proxy(site, tmp_path):
    apply_balancer(site)
    assert [finding[:2] for finding in site.audit()] == [("no-health-check", "note")]
    with running("kube-proxy", site.node, tmp_path):
        assert [finding[:2] for finding in site.audit()] == [("health-check", "warning")]


@pytest.mark.slow
def test_the_health_check_of_a_service_that_changes_is_not_judged(site):
    apply_balancer(site)
    serve_health(site, health(503, 0))
    before = reduce_objects(site.items)
    after = [{**item, "endpoints": []} if item["kind"] == "EndpointSlice" else item for item in before]
    assert not site.audit(changes_between(before, after, before))
