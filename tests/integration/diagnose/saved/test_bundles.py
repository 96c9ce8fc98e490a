# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Audits of support bundles and of the archive of ``collect``. The bundles have the paths and commands of each tool."""

from __future__ import annotations

import gzip
import json
import tarfile

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.inventory.cluster import _read_nodes
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.sources import load_cluster
from support.drivers.audits import audit_saved
from support.drivers.controller import Controller
from support.drivers.role import DrivenFleet
from support.generators.saved_forms import pack_files
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, service

NODE = {**kubernetes_node("node1", None, [{"type": "InternalIP", "address": "192.0.2.11"}], "v1.34.3"),
        "spec": {"podCIDRs": ["10.244.1.0/24"]}}
SLICE = endpoint_slice(endpoint("10.244.1.5", node="node1"))
ITEMS = [NODE, service(), SLICE]
LOG = "==== START logs for container a of pod b/c ====\n{ error: x==== END logs for container a of pod b/c ====\n"


def listed(*items):
    return json.dumps({"kind": f"{items[0]['kind']}List", "apiVersion": items[0]["apiVersion"], "items": [
        {key: value for key, value in one.items() if key not in ("kind", "apiVersion")} for one in items]}) + "\n"


def bundles(run):
    dump = listed(NODE) + listed(service()) + LOG + listed(service())
    return {
        "troubleshoot": {
            "cluster-resources/nodes.json": json.dumps(json.loads(listed(NODE))["items"]),
            "cluster-resources/services/default.json": listed(service()), "version.yaml": "kind: SupportBundle",
            "cluster-resources/endpointslices/default.json": listed(SLICE),
            "cluster-resources/resources.json": '[{"kind": "APIResourceList", "resources": [{"kind": "Node"}]}]',
            "host-collectors/system/hostos_info.json": '{\n "name": "node1"\n}',
            "host-collectors/run-host/iptables-save.txt": run("iptables-save")},
        "calico cluster": {
            **{f"cluster/kubernetes/{one['kind'].lower()}s.yaml": yaml.safe_dump({"kind": "List", "items": [one]})
               for one in ITEMS}, "cluster/kubernetes/configmaps.yaml": "Error from server (Forbidden): no\n",
            "nodes/node1/iptables-nft-save.txt": run("iptables-save -c"), "nodes/node1/iptables-legacy-save.txt": "",
            "nodes/node1/nft-ruleset.txt": run("nft -n -a list ruleset"), "nodes/node1/ipset-list.txt": ""},
        "sos": {
            "sos_commands/host/hostname": "Node1.example.com\n", "etc/kubernetes/a.yaml": "kind: Service\n{{",
            "sos_commands/kubernetes/cluster-info/kubectl_get_-o_json_nodes": listed(NODE),
            "sos_commands/firewall_tables/nft_-a_list_ruleset": run("nft -a list ruleset"),
            "sos_commands/firewall_tables/iptables_-vnxL": run("iptables -vnxL"),
            **{f"sos_commands/firewall_tables/iptables_-t_{table}_-nvL": run(f"iptables -t {table} -nvL")
               for table in ("filter", "nat", "mangle")}},
        "rancher": {
            "systeminfo/hostname": "node1\n", "systeminfo/sysctla": run("sysctl net.ipv4"),
            "networking/iptablessave": run("iptables-save"), "networking/nft_ruleset": run("nft list ruleset"),
            "networking/ip6tablessave": "ip6tables-save: command not found\n", "k3s/kubectl/nodes.json": listed(NODE)},
        "microk8s": {"k8s/cluster-info-dump": dump, "network/iptables": run("iptables -t nat -L -n -v"),
                     "network/iptables-S": run("iptables -S"), "network/ip-addr": run("ip addr")},
        "calico node": {"hostname": "node1\n", "ipv4_tables": run("iptables-save -c"), "ipsets": run("ipset list")},
        "cluster-info": {"nodes.json": listed(NODE), "default/services.json": listed(service()),
                         "kube-system/replication-controllers.json": "{}", "default/c/logs.txt": LOG},
    }


@pytest.fixture
def bundle(nft_node, tmp_path):
    """Write the rules of a node. Return a function that makes a bundle of it."""
    def make(tool, packing=".tar.gz", **more):
        files = bundles(lambda command: nft_node.exec("sh", "-c", f"{command} 2>&1".replace(
            "iptables", "iptables-nft")))[tool]
        return pack_files(tmp_path / "bundle", {f"./top/{name}": text for name, text in {**files, **more}.items()},
                          packing)

    (tmp_path / "cluster.json").write_text(json.dumps({"kind": "List", "items": ITEMS}))
    assert nft_node.module(cluster=str(tmp_path / "cluster.json"), node_name="node1", backend="nft")["changed"]
    return make


def offline(folder, saves, playbook="verify", cluster=None, **variables):
    """Run a playbook on saved files, with the hosts and the source that the inventory plugin gives it."""
    source = {"file": [str(folder / (cluster or saves))]}
    controller = Controller(folder, {node["name"]: None for node in _read_nodes(source)},
                            nodenet_inventory_cluster=source)
    return controller.run(playbook, nodenet_saves=str(folder / saves), **variables)


def findings(folder):
    return json.loads((folder / ".nodenet/verify.json").read_text())["findings"]


@pytest.mark.seeded(cases=2)
@pytest.mark.slow
@pytest.mark.parametrize(("tool", "packing", "text"), [
    ("troubleshoot", "", "1 node: 1 ok"), ("calico cluster", ".zip", "1 node: 1 ok"),
    ("sos", ".tar.xz", "contains no Service and no EndpointSlice"), ("rancher", ".tar.gz", "Only the 1 service ports"),
    ("microk8s", ".tar.gz", "without the table mangle and raw"), ("calico node", ".tar", "without its Node object"),
    ("cluster-info", "", "has no output of iptables-save for this node")])
def test_the_audit_says_what_a_bundle_lacks(bundle, tmp_path, tool, packing, text):
    run = offline(tmp_path, bundle(tool, packing))
    run = run.ok() if text == "1 node: 1 ok" else run.failed("Not compared: node1")
    assert text in run.flat, run.text
    assert not (tmp_path / ".nodenet/snapshots").exists()


@pytest.mark.slow
@pytest.mark.parametrize("packing", [".tar.gz", ""])
def test_an_export_of_objects_without_rules_is_not_compared(tmp_path, packing):
    other = {"apiVersion": "operator.example.org/v1", "kind": "ServiceCA", "metadata": {"name": "cluster"}}
    run = offline(tmp_path, pack_files(tmp_path / "bundle", {
        "top/namespaces/default/objects.yaml": yaml.safe_dump({"kind": "List", "items": ITEMS}),
        "top/cluster-scoped-resources/operator.example.org/cluster.yaml": yaml.safe_dump(other)}, packing))
    run.failed("1 node: 1 not compared")
    assert "has no output of iptables-save for this node" in run.flat
    assert "Did you mean" not in run.flat


def test_redacted_addresses_are_named_as_the_cause(bundle, nft_node, tmp_path):
    hidden = {"cluster-resources/services/default.json": listed(service(clusterIP="***HIDDEN***"))}
    with pytest.raises(ClusterFileError, match=r"services/default.json .*--redact=false"):
        load_cluster([str(tmp_path / bundle("troubleshoot", "", **hidden))])
    (tmp_path / "node1.iptables-save").write_text(nft_node.save("ipv4").replace("10.244.1.5", "***HIDDEN***"))
    assert "--redact=false" in audit_saved(ITEMS, tmp_path / "node1")["msg"]


@pytest.mark.slow
@pytest.mark.parametrize("tool", ["sos", "rancher", "calico node"])
def test_a_cluster_file_completes_a_bundle(bundle, tmp_path, tool):
    assert "1 node: 1 ok" in offline(tmp_path, bundle(tool), cluster="cluster.json").ok().flat


@pytest.mark.slow
@pytest.mark.parametrize(("tool", "mode"), [("microk8s", "iptables"), ("rancher", "nftables")])
def test_a_firewall_and_a_missing_service_are_found_without_endpoints(bundle, nft_node, tmp_path, tool, mode):
    nft_node.module(cluster=str(tmp_path / "cluster.json"), node_name="node1", backend="nft", mode=mode)
    nft_node.iptables("-I", "FORWARD", "-j", "DROP")
    path = bundle(tool, **{"more.json": listed(service("new", clusterIP="10.96.0.99"))})
    offline(tmp_path, path).failed("1 broken", "missing: default/new:http", "-j DROP", "default/web:http")


@pytest.mark.slow
def test_collect_gives_the_results_of_the_nodes_without_secrets(bundle, nft_node, tmp_path):
    secret = {"annotations": {"password": "hidden"}}
    (tmp_path / "all.json").write_text(json.dumps({"kind": "List", "items": [
        *ITEMS, {"kind": "Secret", "metadata": {"name": "s"}, "data": {"a": "hidden"}},
        {"apiVersion": "projectcalico.org/v3", "kind": "FelixConfiguration", "metadata": {"name": "default", **secret}},
        {"kind": "Pod", "metadata": {"name": "cart", "namespace": "shop", **secret}, "status": {"podIP": "10.244.1.9"},
         "spec": {"nodeName": "node1", "containers": [{"env": [{"value": "hidden"}]}]}}]}))
    nft_node.add_interface("cni0", ["10.244.1.1/24"])
    nft_node.ip("route", "add", "default", "via", "192.0.2.1")
    nft_node.exec("sysctl", "-w", "net.ipv4.ip_forward=0")
    controller = Controller(tmp_path, {"node1": nft_node}, nodenet_cluster_file="all.json")
    question = {"source": "shop/cart", "destination": "default/web"}
    assert "1 node: 1 broken" in controller.run("collect").ok().flat
    expected, answer = findings(tmp_path), controller.run("explain", **question).failed("forward")

    nft_node.exec("sysctl", "-w", "net.ipv4.ip_forward=1")
    path = tmp_path / ".nodenet/collected.tar.gz"
    offline(tmp_path, str(path)).failed("1 node: 1 broken")
    assert findings(tmp_path) == expected
    assert offline(tmp_path, str(path), "explain", **question).stdout.split("Answer:")[1] == answer.stdout.split(
        "Answer:")[1]
    assert path.stat().st_mode & 0o077 == 0
    with tarfile.open(path) as archive:
        assert [b"hidden" in gzip.decompress(archive.extractfile(one).read()) for one in archive] == [False, False]


@pytest.mark.slow
def test_names_and_comments_stay_text_and_versions_may_be_numbers(bundle, nft_node, tmp_path):
    text = "a\x1b[2J\n# <b>[x](y)"
    moved = endpoint_slice({**endpoint("10.244.1.6"), "targetRef": {"kind": "Pod", "name": text}})
    (tmp_path / "new.json").write_text(json.dumps({"kind": "List", "items": [NODE, service(), moved]}))
    nft_node.iptables("-t", "nat", "-A", "KUBE-MARK-MASQ", "-m", "comment", "--comment", text)
    fleet = DrivenFleet(tmp_path, {"node1": nft_node}, nodenet_cluster_file="new.json", kube_nat_layout=1.30)
    outputs = [fleet.playbook("plan").ok().text, (tmp_path / ".nodenet/plan.md").read_text(),
               fleet.role("kube_nat", "--check", "--diff", kube_nat_cluster=str(tmp_path / "new.json")).ok().text]
    assert not any("\x1b[2J" in one or "# <b>" in one.replace("\\n# <b>", "") for one in outputs)
    assert r"`a\x1b[2J\n# <b>[x](y)` 10.244.1.6" in outputs[1]
    assert r'--comment "a\x1b[2J\n# <b>' in outputs[2]
