# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The answers of ``explain`` agree with real connections over three nodes. ``lab/network.py`` lists the hosts."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.action._explain_step import _answer
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_files import SavedState
from ansible_collections.metal.nodenet.plugins.modules import connection_probe
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.answer import answer_of, format_answer
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.page import render_answer
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.path.follow import Follower
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.path.nodes import proxy_params
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.progress import Progress
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.names import parse_names
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.question import look_up
from lab import objects
from lab.network import NUMBERS, create_network
from support.drivers.controller import Controller
from support.drivers.explain import follow
from support.drivers.probes import explain_with_packets
from support.drivers.role import drive
from support.harness.node import Node
from support.harness.playbooks import write_inventory
from support.packets.traffic import replying_server, run_server
from support.samples.builders import service

Hosts = dict[str, Node]
POD, CLIENT = "10.244.1.20", "192.0.2.50"
ITEMS = [
    *objects.nodes(), *(one for one in objects.services() if one["metadata"]["name"] not in objects.APPS),
    service("empty", clusterIP="10.96.0.99"),
    service("near", clusterIP="10.96.0.98", ports=[{"name": "main", "port": 80}], internalTrafficPolicy="Local"),
    objects.endpoints("near", ["10.244.2.10"]),
    {"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "shop", "name": "cart"},
     "spec": {"nodeName": "node1"}, "status": {"podIP": POD}},
]


@pytest.fixture
def hosts(tmp_path: Path) -> Iterator[Hosts]:
    """Nodes with the rules of ``cluster.json``. Only server2 listens."""
    (tmp_path / "cluster.json").write_text(json.dumps({"kind": "List", "items": ITEMS}))
    with ExitStack() as cleanup:
        found = create_network(cleanup)
        for name in map("node{}".format, NUMBERS):
            result = found[name].module(
                cluster=str(tmp_path / "cluster.json"), node_name=name, state_dir=str(tmp_path / name), layout="1.34",
                backend=found[name].backend, mode="nftables" if name == "node3" else "iptables", families=["ipv4"],
                detect_local={"mode": "cluster_cidr", "cidrs": ["10.244.0.0/16"]})
            assert not result.get("failed"), result
        cleanup.enter_context(run_server(found["server2"], "server2", objects.SERVER_PORT))
        yield found


def _explain(hosts: Hosts, name: str, source: str = "shop/cart", frontend: str = "", via: str = "",
             page: Path | None = None) -> str:
    """Return the lines of the answer, with a real connection if the source is in the cluster."""
    question = look_up(parse_names(source, f"default/{name}"), ITEMS, frontend, via)
    answer = explain_with_packets(question, hosts, seconds=1)
    if page:
        page.write_text(render_answer(question, answer))
    return "\n".join(format_answer(answer, 1000))


def _check(text: str, *parts: str) -> None:
    assert [part for part in parts if part not in text] == [], text


@pytest.mark.slow
def test_healthy_nodes(hosts: Hosts) -> None:
    hosts["node1"].iptables("-A", "INPUT", "-p", "tcp", "--dport", "22", "-j", "DROP")
    for name, source in (("web2", "shop/cart"), ("dns", "shop/cart"), ("web2", "node1")):
        _check(_explain(hosts, name, source), "Yes. Request and reply pass node[1-2].", "-j DNAT", "That agrees")
    _check(_explain(hosts, "web2", frontend="node_port", via="node3"), "pass node[1-3].", "That agrees")
    _check(_explain(hosts, "web2", CLIENT, via="node3"), "pass node[2-3].")
    assert replying_server(hosts["client"], "tcp", "192.0.2.13", 30082) == "server2"
    _check(_explain(hosts, "web3"), "No. Real connections fail", "refused in the pod 10.244.3.10", "server listens")


@pytest.mark.slow
def test_the_service_is_the_cause(hosts: Hosts) -> None:
    for source in ("shop/cart", "10.244.3.20"):
        _check(_explain(hosts, "empty", source), "the Service has no ready endpoint", "That agrees")
    _check(_explain(hosts, "near"), "internalTrafficPolicy Local", "That agrees")


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("node", "command", "expected"), [
    ("node2", "iptables-legacy -w -I FORWARD -s 10.244.2.10 -j DROP",
     ("replies are dropped (blocked)", "FORWARD, rule 1")),
    ("node2", "sysctl -w net.ipv4.ip_forward=0", ("forward", "That agrees")),
    ("node1", "iptables-nft -t nat -F KUBE-SERVICES",
     ("no rule translates the cluster IP (not-delivered)", "That agrees")),
    ("node1", "iptables-nft -t nat -I PREROUTING -j ACCEPT", ("not translated (diverted)", "That agrees")),
    ("node1", "iptables-nft -t nat -N OTHER; iptables-nft -t nat -I PREROUTING -g OTHER",
     ("not translated (diverted)", "PREROUTING, rule 1: -g OTHER", "That agrees")),
    ("node1", "iptables-nft -t nat -F KUBE-SERVICES; iptables-nft -t nat -A PREROUTING -j ACCEPT",
     ("(not-delivered)", "That agrees")),
    ("node1", "iptables-nft -t nat -F KUBE-SERVICES; ip link add kube-dummy-if type bridge; "
              "ip addr add 10.96.0.99/32 dev kube-dummy-if",
     ("but kube-router can", "(other-proxy)", "No. Real connections fail")),
    ("node1", "iptables-nft -t raw -I PREROUTING -j NOTRACK", ("table raw", "That agrees")),
    ("node1", "iptables-nft -t nat -I PREROUTING -j DNAT --to 10.244.2.20", ("not an endpoint", "That agrees")),
    ("node1", "iptables-nft -N cali-fw-a; iptables-nft -A cali-fw-a -j DROP; iptables-nft -I FORWARD -j cali-fw-a",
     ("a network policy stops the request", "That agrees")),
    ("node1", "iptables-nft -I FORWARD -m limit --limit 9/s -j DROP", ("depending on `-m limit", "no reply")),
    ("node1", "ip route del 10.244.2.0/24", ("pods of node2 have only the default route", "no reply")),
    ("node2", "ip route del 10.244.1.0/24", ("pods of node1 have only the default route", "no reply")),
    ("node1", "ip route replace 10.244.2.0/24 via 192.0.2.254", ("does not lead to node2", "no reply")),
    ("node1", "iptables-nft -t nat -I POSTROUTING -j SNAT --to 192.0.2.77", ("replies go to 192.0.2.77", "no reply")),
])
def test_a_fault_is_named(hosts: Hosts, node: str, command: str, expected: tuple[str, ...]) -> None:
    hosts[node].exec("sh", "-ec", command)
    # What another proxy does is not known, so it is no cause.
    labels = [f"Missing:  {node}: "] if "(other-proxy)" in expected else [f"Cause:    {node}: ", "Fix: "]
    _check(_explain(hosts, "web2"), *labels, *expected)


@pytest.mark.slow
def test_one_of_three_endpoints_is_blocked_and_comments_stay_text(hosts: Hosts, tmp_path: Path) -> None:
    hosts["node2"].iptables("-I", "FORWARD", "-m", "comment", "--comment", "<img src=x>\x1b[2J", "-j", "REJECT")
    text = _explain(hosts, "ingress", page=tmp_path / "explain.html")
    _check(text, "Cause:    node2: ")
    page = (tmp_path / "explain.html").read_text()
    predicted = page.partition("Predicted paths")[2]
    assert (predicted.count('class="box fails"'), predicted.count("% of the connections")) == (1, 3)
    assert ("&lt;img" in page, "<img" in page, "\x1b" in page + text) == (True, False, False)


@pytest.mark.slow
def test_replies_bypass_the_first_node_without_masquerading(hosts: Hosts) -> None:
    hosts["node1"].iptables("-t", "nat", "-F", "KUBE-POSTROUTING")
    assert replying_server(hosts["client"], "tcp", "192.0.2.11", 30082) is None
    _check(_explain(hosts, "web2", CLIENT, via="node1"), "No.", "node1: requests are not masqueraded")


@pytest.mark.slow
def test_a_firewall_blocks_the_tunnel(hosts: Hosts) -> None:
    for own, other in ((1, 2), (2, 1)):
        hosts[f"node{own}"].exec("ip", "-batch", "-", text=f"""
            link add vx up type vxlan id 1 remote 192.0.2.1{other} dstport 8472
            address add 10.244.{own}.0/32 dev vx
            route replace 10.244.{other}.0/24 via 10.244.{other}.0 dev vx onlink\n""")
    _check(_explain(hosts, "web2"), "Yes.", "That agrees")
    hosts["node1"].iptables("-A", "INPUT", "-p", "udp", "--dport", "8472", "-j", "DROP")
    _check(_explain(hosts, "web2"), "node1: in the tunnel vx", "--dport 8472", "That agrees")


@pytest.mark.slow
def test_an_interface_that_saved_files_lack_gives_no_share(hosts: Hosts, tmp_path: Path) -> None:
    hosts["node1"].iptables("-I", "FORWARD", "-i", "eth7", "-j", "DROP")
    (tmp_path / "node1.iptables-save").write_text(hosts["node1"].save("ipv4"))
    question = look_up(parse_names("shop/cart", "default/web1"), ITEMS)
    follower = follow(question, lambda node: SavedState(str(tmp_path / node)))
    answer = answer_of(follower, {})
    assert (answer.summary, [label for label, _text in answer.details]) == ("Unknown.", ["Missing"])


@pytest.mark.slow
def test_the_result_has_the_findings_with_their_nodes(hosts: Hosts, tmp_path: Path) -> None:
    hosts["node2"].iptables("-I", "FORWARD", "-j", "DROP")
    for name in ("node1", "node2"):
        (tmp_path / f"{name}.iptables-save").write_text(hosts[name].save("ipv4"))
    question = look_up(parse_names("shop/cart", "default/ingress"), ITEMS)
    progress, traced = Progress(Follower(question), str(tmp_path), None, 10, None), []
    for _step in range(2):
        assert progress.advance(str, lambda node: traced.append(node) or proxy_params({})) == {}
    assert traced == ["node1", "node2"]
    assert [(one["code"], one["nodes"], one["subject"]) for one in _answer(progress)["findings"][:2]] == [
        ("blocked", ["node2"], ["default/ingress:main"]), ("not-diagnosed", ["node1"], ["default/ingress:main"])]


@pytest.mark.slow
def test_a_probe_uses_only_pods_of_its_node(hosts: Hosts) -> None:
    options = {"source": POD, "destination": "10.96.0.82", "port": 80}
    assert hosts["node1"].run_module(connection_probe, options)["outcome"] == "connected"
    assert "no network namespace on this node" in hosts["node2"].run_module(connection_probe, options)["msg"]
    assert hosts["node1"].run_module(connection_probe, {**options, "port": 0})["msg"].startswith("port: 0 is not")


@pytest.mark.slow
def test_the_playbook_reads_each_node_on_its_own_host_and_evaluates_no_comment(hosts: Hosts, tmp_path: Path) -> None:
    namespaces = {f"host{number}": hosts[f"node{number}"].name for number in NUMBERS}
    write_inventory(tmp_path, {f"host{number}": hosts[f"node{number}"] for number in NUMBERS}, ansible_become=False,
                    node_name="node{{ inventory_hostname[-1] }}", source="shop/cart", destination="default/web2",
                    service={"of": "another role"}, nodenet_cluster_file=str(tmp_path / "cluster.json"))
    hosts["node2"].iptables("-I", "FORWARD", "-m", "comment", "--comment", "{{ 7 * 7 }}", "-j", "REJECT")
    # Like ansible_host: "{{ inventory_hostname }}.example.org". Ansible evaluates that with the delegating host.
    run = drive(tmp_path, "metal.nodenet.explain", nodenet_connect=True, namespaces=namespaces,
                ansible_netns_name="{{ namespaces[inventory_hostname] }}")
    run.failed("Answer: No.", "Cause: node2:", "{{ 7 * 7 }}", "That agrees")
    assert (run.text.count("TASK ["), "changed:" in run.text, "Origin:" in run.text) == (6, False, False)


def _controller(hosts: Hosts, tmp_path: Path) -> Controller:
    controller = Controller(tmp_path, {f"host{number}": hosts.get(f"node{number}") for number in NUMBERS},
                            source="shop/cart", destination="default/web2", nodenet_cluster_file="cluster.json")
    controller.of_hosts = {f"host{number}": {"node_name": f"node{number}"} for number in NUMBERS}
    return controller


def test_a_question_for_a_service_is_not_answered_for_the_destination(tmp_path: Path) -> None:
    _controller({}, tmp_path).run("explain", service="default/web1").failed(
        "The variable service is no longer read. Use -e destination=default/web1")


@pytest.mark.slow
def test_unreachable_and_saved_nodes(hosts: Hosts, tmp_path: Path) -> None:
    controller = _controller({**hosts, "node2": None}, tmp_path)
    controller.run("explain", destination="default/ingress", nodenet_max_nodes=2).failed(
        "Answer: Unknown for some paths", "node2: the node could not be read", "node3: not read, because")
    hosts["node2"].iptables("-I", "FORWARD", "-j", "DROP")
    for name in ("node1", "node2"):
        (tmp_path / f"{name}.iptables-save").write_text(hosts[name].save("ipv4"))
    controller.run("explain", nodenet_saves=str(tmp_path), kube_nat_detect_local={"cidrs": ["172.16.0.0/16"]}).failed(
        "Answer: No. A prediction", "Cause: node2:", "Warning: node1: kube-proxy's clusterCIDR 172.16.0.0/16")
    assert "<code>blocked</code>" in (tmp_path / ".nodenet/explain.html").read_text()
