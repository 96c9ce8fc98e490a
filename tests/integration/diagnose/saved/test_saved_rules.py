# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Rules that were saved on a node are compared on another machine."""

from __future__ import annotations

import json
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.inventory.cluster import _read_nodes
from ansible_collections.metal.nodenet.plugins.modules import (
    calico_host_ips,
    calico_masq,
    floating_ip,
    service_loop_block,
)
from conformance.cases import all_cases
from support.drivers.calico import MASQ
from support.drivers.controller import Controller
from support.fakes.programs import kube_proxy
from support.fakes.shims import Shims
from support.harness.node import Node, Result, node
from support.harness.playbooks import PlaybookRun
from support.samples.builders import endpoint_slice, kubernetes_node, service

ADDRESSES = [{"type": "InternalIP", "address": "192.0.2.11"}, {"type": "InternalIP", "address": "2001:db8::11"}]
ITEMS = [{**kubernetes_node("node-1", None, ADDRESSES, "v1.36.2"), "spec": {"podCIDRs": ["10.244.1.0/24"]}},
         service(type="NodePort", ports=[{"name": "http", "port": 80, "protocol": "TCP", "nodePort": 30080}]),
         endpoint_slice("10.244.1.5")]
OPTIONS: dict[str, Any] = {"detect_local": {"mode": "node_cidr", "cidrs": [], "interface": None},
                           "nodeport_addresses": ["192.0.2.0/24"], "masquerade_bit": 20}
#: The commands that write the files of a bundle, by suffix.
COMMANDS = {"iptables-save": "iptables-{}-save -c", "ip6tables-save": "ip6tables-{}-save -c",
            "ipset-save": "ipset save"}


class Bundle:
    """The saved files of node-1, and the cluster file."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.cluster = {"cluster": str(folder / "cluster.json"), "remote_src": True}
        (folder / "cluster.json").write_text(json.dumps({"kind": "List", "items": ITEMS}))

    def save(self, one: Node) -> None:
        """Save rules and sets of a node."""
        for suffix, command in COMMANDS.items():
            self.file(suffix).write_text(one.exec(*command.format(one.backend).split()))

    def file(self, suffix: str = "iptables-save") -> Path:
        return self.folder / f"node-1.{suffix}"

    def compare(self, machine: Node, **arguments: Any) -> Result:
        """Compare the files on a machine."""
        return machine.module(check=True, saves=str(self.folder / "node-1"), **(arguments or self.cluster))


@pytest.fixture
def bundle(tmp_path: Path) -> Bundle:
    return Bundle(tmp_path)


@pytest.fixture
def machine() -> Iterator[Node]:
    """The machine on which the files are compared."""
    with node() as one:
        yield one


@pytest.mark.slow
def test_saved_rules_have_no_difference_but_those_that_were_made(kube_node: Node, machine: Node,
                                                                 bundle: Bundle) -> None:
    kube_node.module(**bundle.cluster, **OPTIONS, node_name="node-1", backend=kube_node.backend)
    bundle.save(kube_node)
    result = bundle.compare(machine)
    assert not result.get("failed"), result["msg"]
    assert (result["changed"], result["diff"], result["warnings"]) == (False, [], [])
    assert {name: one["value"] for name, one in result["detected"].items()}.items() >= {
        "layout": "1.36", "masquerade_bit": 20, "nodeport_addresses": ["192.0.2.11/32"]}.items()
    kube_node.iptables("-t", "nat", "-F", "KUBE-MARK-MASQ")
    bundle.save(kube_node)
    result = bundle.compare(machine)
    assert [entry["before_header"] for entry in result["diff"]] == ["ipv4 nat"]
    assert "KUBE-MARK-MASQ" in result["diff"][0]["after"]


def test_the_machine_does_not_influence_the_result(nft_node: Node, machine: Node, bundle: Bundle, tmp_path: Path,
                                                   shims: Shims) -> None:
    nft_node.module(**bundle.cluster, **OPTIONS, node_name="node-1")
    nft_node.iptables("-t", "nat", "-A", "KUBE-MARK-MASQ", "-j", "RETURN")
    bundle.save(nft_node)
    expected = bundle.compare(machine)
    assert expected["changed"]

    # A machine that is a node of another cluster, with all that a module reads from a node.
    state_dir = tmp_path / "state"
    machine.add_interface("eth0", ["192.0.2.99/24"])
    machine.module(services=[service()], endpoint_slices=[endpoint_slice("10.9.9.9")], layout="1.24", remember=True,
                   state_dir=str(state_dir))
    machine.exec("sysctl", "-qw", "net.netfilter.nf_conntrack_tcp_be_liberal=1")
    stored = {path: path.read_bytes() for path in state_dir.rglob("*") if path.is_file()}
    for command in ("iptables", "iptables-save", "iptables-nft-save", "iptables-legacy-save", "ip6tables-save",
                    "ipset"):
        shims.add(command, 'echo "$0" >> "$HERE/calls"')
    with kube_proxy(machine, tmp_path, {"/configz": '{"kubeproxy.config.k8s.io": {}}', "/proxyMode": "ipvs"}):
        result = bundle.compare(machine, **bundle.cluster, state_dir=str(state_dir), environment=shims.environment)
    assert {**result, "timings": None, "invocation": None} == {**expected, "timings": None, "invocation": None}
    assert {path: path.read_bytes() for path in state_dir.rglob("*") if path.is_file()} == stored
    assert shims.log("calls") == []


@pytest.mark.slow
def test_invalid_packets_and_all_node_addresses_are_known_from_the_rules(nft_node: Node, machine: Node,
                                                                         bundle: Bundle) -> None:
    nft_node.ip("addr", "add", "192.0.2.111/24", "dev", "eth0")
    nft_node.module(**bundle.cluster, **OPTIONS, node_name="node-1", tcp_be_liberal=True)
    assert "192.0.2.111" in nft_node.save("ipv4")
    bundle.save(nft_node)
    assert bundle.compare(machine)["diff"] == []
    assert bundle.compare(machine, **bundle.cluster, **OPTIONS)["diff"] == []


def test_nothing_is_compared_if_kube_proxy_writes_no_iptables_rules(machine: Node, bundle: Bundle) -> None:
    config = {"kind": "ConfigMap", "metadata": {"name": "kube-proxy", "namespace": "kube-system"},
              "data": {"config.conf": '{"mode": "nftables"}'}}
    (bundle.folder / "cluster.json").write_text(json.dumps({"kind": "List", "items": [*ITEMS, config]}))
    bundle.file().write_text(TABLES)
    result = bundle.compare(machine)
    assert (result["changed"], result["diff"]) == (False, [])
    assert result["not_compared"] == (
        "kube-proxy runs in nftables mode on this node, so there are no iptables rules to compare. Save the output of "
        "nft list ruleset as node-1.nft")


COMPLETE = "*{}\n:KUBE-SERVICES - [0:0]\nCOMMIT\n"
TABLES = "".join(map(COMPLETE.format, ("mangle", "filter", "nat")))


@pytest.mark.parametrize(("text", "message"), [
    (None, "node-1.iptables-save does not exist. Save the output of iptables-save there, as root on the node"),
    ("", "node-1.iptables-save is empty. Save the output of iptables-save there"),
    (TABLES[:-8], "table nat has no COMMIT: the output of iptables-save is incomplete. Save all rules again"),
    (TABLES.partition("*nat")[0], "node-1.iptables-save has no table nat. Save all rules again, as root on the node: "
                                  "iptables-save > node-1.iptables-save"),
    ("Chain INPUT (policy ACCEPT)\n", "output of iptables -S or -L, and its table is not clear. Save all rules"),
    ("\x1f\x8b\x08\x00", "not a line of iptables-save"),
    (TABLES.replace("COMMIT", "-A KUBE-SERVICES -s fd00::/8 -j ACCEPT\nCOMMIT"), "has the rules of the other address"),
    (f"# Generated by ip6tables-save v1.8.9 on Thu Dec 17\n{TABLES}", "has the rules of the other address family"),
])
def test_unusable_files_are_refused(machine: Node, bundle: Bundle, text: str | None, message: str) -> None:
    if text is not None:
        bundle.file().write_text(text)
    result = bundle.compare(machine)
    assert result["failed"]
    assert message in result["msg"]


@pytest.mark.slow
@pytest.mark.parametrize("empty", [True, False])
def test_ipv6_is_optional(nft_node: Node, machine: Node, bundle: Bundle, empty: bool) -> None:
    nft_node.module(**bundle.cluster, **OPTIONS, node_name="node-1")
    bundle.save(nft_node)
    bundle.file("ip6tables-save").write_text("")
    if not empty:
        bundle.file("ip6tables-save").unlink()
    result = bundle.compare(machine)
    assert result["diff"] == []
    assert "IPv6 is skipped" in result["warnings"][0]
    assert bundle.compare(machine, **bundle.cluster, families=["ipv4", "ipv6"])["failed"]


@pytest.mark.slow
def test_saved_rules_are_only_compared(machine: Node, bundle: Bundle) -> None:
    for check, state in ((False, "present"), (True, "absent"), (True, "gathered"), (True, "rendered")):
        result = machine.module(check=check, saves=str(bundle.folder / "node-1"), state=state, **bundle.cluster)
        assert "saved rules can only be compared" in result["msg"]


@pytest.mark.slow
def test_sets_are_compared_if_they_were_saved(nft_node: Node, machine: Node, bundle: Bundle) -> None:
    nft_node.module(module=calico_masq, **MASQ)
    bundle.save(nft_node)
    assert bundle.compare(machine, module=calico_masq, **MASQ)["diff"] == []
    nft_node.exec("ipset", "add", "cali40masq-ipam-pools", "203.0.113.0/24")
    bundle.save(nft_node)
    result = bundle.compare(machine, module=calico_masq, **MASQ)
    assert "add cali40masq-ipam-pools 203.0.113.0/24" in result["diff"][0]["before"]
    bundle.file("ipset-save").write_text("Name: x\n")
    assert "node-1.ipset-save cannot be read at line 1: the members of the set x" in bundle.compare(
        machine, module=calico_masq, **MASQ)["msg"]
    bundle.file("ipset-save").unlink()
    result = bundle.compare(machine, module=calico_masq, **MASQ)
    assert (result["changed"], result["diff"]) == (False, [])
    assert "node-1.ipset-save does not exist" in result["not_compared"]


def test_addresses_of_the_machine_are_not_those_of_the_node(machine: Node, bundle: Bundle) -> None:
    machine.iptables("-t", "filter", "-N", "cali-FORWARD")
    bundle.save(machine)
    result = bundle.compare(machine, module=calico_host_ips, families=["ipv4"])
    assert "addresses: the option saves reads nothing from the node" in result["msg"]


def verify(folder: Path, **variables: Any) -> PlaybookRun:
    """Audit the files in a directory, with the hosts and the source that the inventory plugin finds."""
    source = {"file": [str(folder / "cluster.json")]}
    controller = Controller(folder, {node["name"]: None for node in _read_nodes(source)},
                            nodenet_inventory_cluster=source)
    return controller.run("verify", nodenet_saves=".", **variables)


@pytest.mark.slow
def test_verify_audits_nodes_of_several_versions_without_options(tmp_path: Path) -> None:
    case = next(one for one in all_cases() if one.name == "s11-dual-stack")
    versions = {"node1": "1.28", "node2": "1.30", "node3": "1.37"}
    nodes = [{**one, "status": {**one["status"], "nodeInfo": {"kubeProxyVersion": f"v{versions[name]}.1"}}}
             for one in case.objects() if (name := one["metadata"]["name"]) in versions]
    others = [one for one in case.objects() if one["kind"] != "Node"]
    (tmp_path / "cluster.json").write_text(json.dumps({"kind": "List", "items": [*nodes, *others]}))
    for name, version in versions.items():
        shutil.copy(case.dump(version, "ipv4"), tmp_path / f"{name}.iptables-save")
        shutil.copy(case.dump(version, "ipv6"), tmp_path / f"{name}.ip6tables-save")
    verify(tmp_path).ok()
    # The others are still compared.
    (tmp_path / "node1.iptables-save").unlink()
    (tmp_path / "node3.iptables-save").write_text(
        case.dump("1.37", "ipv4").read_text().replace("-A KUBE-MARK-MASQ", "-A KUBE-MARK-MASQ -p tcp"))
    verify(tmp_path).failed("Drift on: node3. Could not be checked: node1", "node1.iptables-save does not exist")


@pytest.mark.slow
def test_verify_audits_calico(nft_node: Node, bundle: Bundle) -> None:
    pool = {"apiVersion": "projectcalico.org/v3", "kind": "IPPool", "metadata": {"name": "pods"},
            "spec": {"cidr": "10.244.0.0/16", "natOutgoing": True}}
    (bundle.folder / "cluster.json").write_text(json.dumps({"kind": "List", "items": [*ITEMS, pool]}))
    for module in (calico_masq, floating_ip, service_loop_block):
        arguments = bundle.cluster if module is not floating_ip else {"mappings": []}
        assert not nft_node.module(module=module, **arguments).get("failed")
    bundle.save(nft_node)
    verify(bundle.folder, node_calico_nat=True, node_kube_nat=False).ok()
    nft_node.exec("ipset", "flush", "cali40masq-ipam-pools")
    bundle.save(nft_node)
    verify(bundle.folder, node_calico_nat=True, node_kube_nat=False).failed("Drift on: node-1", "calico_masq")
