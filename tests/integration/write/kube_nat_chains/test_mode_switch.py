# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""One run of kube_nat_chains switches a node between iptables mode and nftables mode."""

from __future__ import annotations

import json
import re
import socket
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import pytest
from support.fakes.cluster_api import cluster_api
from support.fakes.foreign import foreign_part, load_foreign
from support.fakes.programs import running
from support.fakes.shims import Shims
from support.harness.agent import Agent
from support.harness.follower import follower, write_options
from support.harness.node import Node, Result
from support.networks.pod_network import PodNetwork
from support.packets.flows import flows, make_flow
from support.packets.traffic import ContinuousClient, run_server
from support.samples.builders import endpoint_slice, kubernetes_node, service

MODES = ("iptables", "nftables")
OPTIONS: dict[str, Any] = {"layout": "1.37", "detect_local": {"cidrs": ["10.244.0.0/16"]}, "node_name": "node1"}
CLUSTER: dict[str, Any] = {
    **OPTIONS, "services": [service(ports=[{"name": "http", "port": 80, "nodePort": 30080}], type="NodePort"),
                            service("chat", clusterIP="10.96.0.20")],
    "endpoint_slices": [endpoint_slice("10.244.1.5"),
                        endpoint_slice("10.244.1.5", name="chat", service_name="chat", port=8081)]}
#: Chains of a kubelet. It shares KUBE-FIREWALL with kube-proxy.
KUBELET = """*mangle
:KUBE-KUBELET-CANARY - [0:0]
:KUBE-IPTABLES-HINT - [0:0]
COMMIT
*filter
:KUBE-FIREWALL - [0:0]
-A INPUT -j KUBE-FIREWALL
-A OUTPUT -j KUBE-FIREWALL
COMMIT
"""


@pytest.fixture(params=[MODES, MODES[::-1]], ids=["to nftables", "to iptables"])
def modes(request: pytest.FixtureRequest) -> tuple[str, str]:
    """The mode of the rules on the node, and the one to which it is switched."""
    found: tuple[str, str] = request.param
    return found


def tables(one: Node) -> list[str]:
    """Return the tables of kube-proxy in nftables."""
    return [one.exec("nft", "list", "table", family, "kube-proxy") for family in ("ip", "ip6")
            if f"table {family} kube-proxy" in one.exec("nft", "list", "tables")]


def rules(one: Node) -> object:
    """Return the iptables rules without empty tables, and the tables of kube-proxy in nftables."""
    return ([re.sub(r"\*\w+\n(:[A-Z]+ ACCEPT \[0:0\]\n)*COMMIT\n", "", text).strip() for text in one.saves().values()],
            ["\n".join(sorted(text.splitlines())) for text in tables(one)])


def load(one: Node, saved: tuple[dict[str, str], list[str]]) -> None:
    """Load saved iptables rules and tables, as programs do that save them when a node shuts down."""
    for family, text in saved[0].items():
        one.load(family, text)
    one.exec("nft", "-f", "-", text="".join(saved[1]))


def modes_of(one: Node) -> list[str]:
    """Return the modes whose rules are on the node."""
    found = {"iptables": any("\n:KUBE-SERVICES " in text for text in one.saves().values()),
             "nftables": "kube-proxy" in one.exec("nft", "list", "tables")}
    return [mode for mode, exists in found.items() if exists]


def apply(one: Node, mode: str, **arguments: Any) -> Result:
    result = one.module(**{**CLUSTER, "mode": mode, **arguments})
    assert not result.get("failed"), result["msg"]
    return result


@contextmanager
def _conversation(client: Node, pod: Node, address: str, port: int) -> Iterator[None]:
    """Keep a TCP connection to a pod through a service, and check at the end that it still works."""
    with ExitStack() as stack:
        server = stack.enter_context(pod.listen("0.0.0.0", 8081))
        one = stack.enter_context(client.connect(address, port))
        other, _address = server.accept()
        stack.enter_context(other)
        other.settimeout(10)
        _talk(one, other)
        yield
        _talk(one, other)


def _talk(one: socket.socket, other: socket.socket) -> None:
    for sender, receiver in ((one, other), (other, one)):
        sender.sendall(b"still there?")
        assert receiver.recv(100) == b"still there?"


@pytest.mark.seeded(cases=1)
@pytest.mark.both_backends
@pytest.mark.slow
def test_no_connection_fails(kube_node: Node) -> None:
    with PodNetwork(kube_node, pods=2) as network, run_server(network.pod_nodes[0], "pod", 8080):
        apply(kube_node, "iptables", backend=kube_node.backend)
        pod, other_pod = network.pod_nodes
        with _conversation(network.client, pod, "10.96.0.20", 80), \
                ContinuousClient(network.client, "192.0.2.11", 30080, pause=0.001) as outside, \
                ContinuousClient(other_pod, "10.96.0.10", 80, pause=0.001) as inside:
            for mode in 5 * MODES[::-1]:
                assert apply(kube_node, mode, backend=kube_node.backend)["changed"]
                assert modes_of(kube_node) == [mode]
            for client in (outside, inside):
                good, bad, reasons = client.stop()
                assert good > 100
                assert bad == 0, reasons


@pytest.mark.seeded(cases=1)
@pytest.mark.both_backends
@pytest.mark.slow
def test_rules_of_other_programs_stay(kube_node: Node, modes: tuple[str, str]) -> None:
    old, new = modes
    foreign = load_foreign(kube_node)
    kube_node.load("ipv4", KUBELET)
    apply(kube_node, old)
    result = kube_node.four_ways(lambda: rules(kube_node), **CLUSTER, mode=new)
    assert {entry["after_header"] for entry in result["diff"]} >= {"ipv4 kube-proxy", "ipv4 nat", "ipv6 filter"}
    assert any("the policy of FORWARD is DROP" in one for one in result["warnings"]) == (new == "nftables")
    assert modes_of(kube_node) == [new]
    kube_node.module(**CLUSTER, mode="nftables")
    kept = re.findall("^:(KUBE-[^ ]+)", kube_node.save("ipv4"), re.MULTILINE)
    assert sorted(kept) == ["KUBE-FIREWALL", "KUBE-IPTABLES-HINT", "KUBE-KUBELET-CANARY"]
    assert {family: foreign_part(dump) for family, dump in kube_node.saves().items()} == foreign


@pytest.mark.slow
def test_absent_removes_the_rules_of_both_modes(nft_node: Node) -> None:
    apply(nft_node, "iptables")
    saved = nft_node.saves()
    apply(nft_node, "nftables")
    load(nft_node, (saved, []))
    assert modes_of(nft_node) == list(MODES)
    nft_node.four_ways(lambda: rules(nft_node), state="absent")
    assert modes_of(nft_node) == []


@pytest.mark.slow
def test_the_plan_has_a_hash_and_a_cause(nft_node: Node, modes: tuple[str, str]) -> None:
    old, new = modes
    apply(nft_node, old)
    predicted = nft_node.module(check=True, **CLUSTER, mode=new)
    assert predicted["differences"]["cause"] == f"the rules on the node are those of {old} mode"
    # Only in iptables mode, processes on the node reach node ports on loopback addresses.
    delivered = "10.244.1.5:8080 100 %"
    before, after = (delivered, "the port closes") if new == "nftables" else ("the port is closed", delivered)
    assert [one["text"] for one in predicted["traffic"]["changes"]] == [
        f"default/web:http localhost:30080 from this node: {before} → {after}"]
    if new == "nftables":
        assert "refuse: " in nft_node.module(**CLUSTER, mode=new, refuse=["untranslated"])["msg"]
    apply(nft_node, old, services=CLUSTER["services"][:1])
    assert "expect_plan" in nft_node.module(**CLUSTER, mode=new, expect_plan=predicted["plan_sha256"])["msg"]
    assert modes_of(nft_node) == [old]
    apply(nft_node, old)
    apply(nft_node, new, expect_plan=predicted["plan_sha256"])


@pytest.mark.seeded(cases=2)
@pytest.mark.both_backends
def test_a_failed_removal_restores_the_old_mode(kube_node: Node, modes: tuple[str, str], shims: Shims) -> None:
    old, new = modes
    apply(kube_node, old)
    before = rules(kube_node)
    # The last step is the removal of the old rules for IPv6.
    if old == "iptables":
        name = kube_node.tool("ipv6", "-restore")
        for tool in (name, "ip6tables-restore"):
            shims.add(tool, 'if [ ! -e "$HERE/done" ]; then touch "$HERE/done"; echo "no memory" >&2; exit 1; fi; '
                            'exec "$REAL" "$@"')
    else:
        shims.add("nft", '[ "$1" = -f ] || exec "$REAL" "$@"; cat > "$HERE/input"; if grep -q "^delete table ip6" '
                         '"$HERE/input"; then echo "no memory" >&2; exit 1; fi; exec "$REAL" -f "$HERE/input"')
    result = kube_node.module(**CLUSTER, mode=new, environment=shims.environment, expect_plan=kube_node.module(
        check=True, **CLUSTER, mode=new)["plan_sha256"])
    assert result["failed"]
    assert "no memory" in result["msg"]
    assert result["rolled_back"], result["msg"]
    assert {"ipv4 kube-proxy", "ipv4 nat"} <= set(result["applied_tables"])
    assert rules(kube_node) == before


@pytest.mark.slow
def test_flows_to_remaining_endpoints_stay(nft_node: Node, modes: tuple[str, str]) -> None:
    old, new = modes
    port = {"name": "dns", "port": 53, "protocol": "UDP"}

    def arguments(*pods: str) -> dict[str, Any]:
        return {"services": [service("dns", ports=[port])], "endpoint_slices": [endpoint_slice(
            *pods, service_name="dns", port=5353, port_name="dns", protocol="UDP")]}

    apply(nft_node, old, **arguments("10.244.1.5", "10.244.2.5"))
    for pod in ("10.244.1.5", "10.244.2.5"):
        make_flow(nft_node, "udp", "10.96.0.10", pod, port=53, endpoint_port=5353)
    assert apply(nft_node, new, **arguments("10.244.2.5"))["plan"]["flows"]["removed"] == 1
    assert flows(nft_node) == ["udp 10.96.0.10 > 10.244.2.5"]


@pytest.mark.slow
def test_a_running_kube_proxy_keeps_its_rules(nft_node: Node, modes: tuple[str, str], tmp_path: Path) -> None:
    old, new = modes
    apply(nft_node, old)
    before = rules(nft_node)
    with running("kube-proxy", nft_node, tmp_path):
        assert "hand over" in nft_node.module(**CLUSTER, mode=new)["msg"]
    assert rules(nft_node) == before


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
def test_a_rollback_restores_the_old_mode(nft_agent: Agent, modes: tuple[str, str]) -> None:
    old, new = modes
    one = nft_agent.node
    apply(one, old, **nft_agent.options)
    make_flow(one, "udp", "10.96.0.10", "10.244.1.5")
    before = rules(one), nft_agent.files()
    nft_agent.armed()
    apply(one, new, **nft_agent.options, guard="run-1")
    assert modes_of(one) == [new]
    assert nft_agent.guard("rolled_back", "run-1")["changed"]
    assert rules(one) == before[0]
    applied = "applied/kube_nat_chains.json"
    assert nft_agent.files()[applied] == before[1][applied]


@pytest.mark.slow
def test_only_the_new_mode_is_restored_after_a_reboot(nft_agent: Agent, modes: tuple[str, str]) -> None:
    old, new = modes
    one = nft_agent.node
    apply(one, old, **nft_agent.options)
    saved = one.saves(), tables(one)
    apply(one, new, **nft_agent.options)
    switched = rules(one)
    one.close()
    one.open()
    one.add_interface("eth0", ["192.0.2.11/24", "2001:db8::11/64"])
    load(one, saved)
    assert modes_of(one) == [old]
    assert "restored: " in nft_agent.ok("restore")
    assert modes_of(one) == [new]
    assert rules(one) == switched
    assert nft_agent.ok("heal") == ""


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
def test_the_program_that_follows_the_cluster_uses_the_new_mode(nft_agent: Agent, modes: tuple[str, str],
                                                                tmp_path: Path) -> None:
    old, new = modes
    one = nft_agent.node
    cluster = [kubernetes_node("node1"), service(), endpoint_slice("10.244.1.5")]
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps({"kind": "List", "items": cluster}))
    arguments = {**OPTIONS, "cluster": str(path), "remote_src": True, **nft_agent.options}
    with cluster_api(one, tmp_path / "pki") as api:
        api.replace(cluster)
        one.module(**arguments, mode=old)
        write_options(nft_agent, tmp_path / "pki", sync_period=2)
        with follower(nft_agent) as program:
            api.put(endpoint_slice("10.244.1.5", "10.244.2.7"))
            program.wait_for_log("default/web:http: ")
            assert one.module(**arguments, mode=new)["changed"]
            api.put(endpoint_slice("10.244.1.5", "10.244.2.8"))
            program.wait(lambda: "10.244.2.8" in str(rules(one)))
            program.wait_until_current(api)
            assert modes_of(one) == [new]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("change", "sysctl", "has_kubelet"), [
    ({"mode": "nftables"}, 1, False), ({"state": "absent"}, 1, False), ({"mode": "nftables"}, 0, False),
    ({"mode": "nftables"}, 1, True)])
def test_route_localnet_does_not_outlast_its_drop(nft_agent: Agent, change: dict[str, Any], sysctl: int,
                                                  has_kubelet: bool) -> None:
    def warns(check: bool) -> bool:
        result = host.module(check=check, **CLUSTER, **nft_agent.options, **change)
        assert not result.get("failed"), result["msg"]
        return "route_localnet is switched off" in str(result.get("warnings"))

    host = nft_agent.node
    host.exec("sysctl", "-qw", f"net.ipv4.conf.all.route_localnet={sysctl}")
    if has_kubelet:
        host.load("ipv4", KUBELET)
    apply(host, "iptables")
    assert warns(check=True) == warns(check=False) == (sysctl == 1 and not has_kubelet)
    assert ("-d 127.0.0.0/8" in host.save("ipv4")) == has_kubelet
    assert host.exec("sysctl", "-n", "net.ipv4.conf.all.route_localnet").strip() == str(int(has_kubelet))
    assert not warns(check=False)
