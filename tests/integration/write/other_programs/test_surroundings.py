# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Real files, the objects of tenants and the host's firewall bring no silent surprise."""

from __future__ import annotations

import json
import subprocess

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.mistakes import find_mistakes
from ansible_collections.metal.nodenet.plugins.module_utils.system.saved_firewall import saved_rule_warnings
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.reduce import reduce_objects
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.sources import load_cluster
from support.drivers.calico import changed, prepare
from support.harness.node import node
from support.samples.builders import endpoint_slice, kubernetes_node, service

ANNOTATION = "cni.projectcalico.org/floatingIPs"
PROXY = {"apiVersion": "kubeproxy.config.k8s.io/v1alpha1", "kind": "KubeProxyConfiguration",
         "clusterCIDR": "10.77.0.0/16"}
WEB = [kubernetes_node("node-1"), service(), endpoint_slice("10.244.1.5")]
POOLS = [{"cidr": cidr, "masquerade": True} for cidr in ("10.244.0.0/16", "fd00:244::/48")]


def named(kind, name, namespace="default", annotations=None, **fields):
    return {"apiVersion": "v1", "kind": kind, **fields,
            "metadata": {"name": name, "namespace": namespace, "annotations": annotations}}


def config_map(key, name="kube-proxy"):
    return named("ConfigMap", name, "kube-system", data={"kubeconfig": "kind: Config", key: json.dumps(PROXY)})


def inputs(folder, *objects):
    """Yield the objects as one file, as two files and as a directory."""
    (folder / "all").mkdir()
    for name, items in (("one.json", [*WEB, *objects]), ("all/a.json", WEB), ("all/b.json", objects)):
        (folder / name).write_text("\n".join(map(json.dumps, items)))
    for paths in (["one.json"], ["all/a.json", "all/b.json"], ["all"]):
        yield load_cluster([str(folder / path) for path in paths], pytest.fail)


@pytest.mark.parametrize("item", [PROXY, config_map("config.yaml")])
def test_the_configuration_of_kube_proxy_is_read_in_each_form(nft_node, tmp_path, item):
    for items in inputs(tmp_path, item):
        assert not find_mistakes(items)
        assert reduce_objects(items) == reduce_objects([*WEB, config_map("config.conf")])
    assert changed(nft_node, cluster=str(tmp_path / "one.json"), remote_src=True, node_name="node-1")
    assert PROXY["clusterCIDR"] in nft_node.save("ipv4")


@pytest.mark.slow
@pytest.mark.parametrize(("others", "cidr"), [
    ([], "10.66.0.0/16"), ([{**PROXY, "clusterCIDR": ""}], "10.66.0.0/16"), ([PROXY], "10.77.0.0/16"),
    ([config_map("config.conf")], "10.77.0.0/16")])
def test_the_pod_subnet_of_kubeadm_is_the_default_cluster_cidr(nft_node, tmp_path, others, cidr):
    kubeadm = {"apiVersion": "kubeadm.k8s.io/v1beta4", "kind": "ClusterConfiguration",
               "networking": {"podSubnet": "10.66.0.0/16,fd00:66::/48"}}
    for items in inputs(tmp_path, kubeadm, *others):
        assert not find_mistakes(items)
        assert cidr in str(reduce_objects(items))
    assert changed(nft_node, cluster=str(tmp_path / "one.json"), remote_src=True, node_name="node-1")
    assert f"! -s {cidr}" in nft_node.save("ipv4")


@pytest.mark.parametrize(("objects", "text"), [
    ([PROXY, config_map("config.conf")], "a KubeProxyConfiguration is ignored"),
    ([config_map("config", "kube-proxy-config")], "ConfigMap kube-system/kube-proxy-config: data[config] is ignored"),
    ([named("Installation", "main", spec={"calicoNetwork": {"ipPools": [{"cidr": "10.9.0.0/16"}]}})], "'10.9.0.0/16'"),
    ([named("Deployment", "mail", spec={"template": {"metadata": {"annotations": {ANNOTATION: "[]"}}}})], ANNOTATION),
    ([service("db", clusterIP="10.96.0.54"), named("Endpoints", "db")], "Write an EndpointSlice")])
def test_input_without_an_effect_gets_a_warning_with_any_number_of_files(tmp_path, objects, text):
    for items in inputs(tmp_path, *objects):
        [warning] = find_mistakes(items)
        assert text in warning


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
def test_no_service_of_a_tenant_stops_the_others(nft_node, mode):
    long, balancer = "a" * 63, {"type": "LoadBalancer", "loadBalancerSourceRanges": [" 010.0.0.1/8", "10.0.0.0/9"]}
    services = [service(long, long, clusterIP="10.96.0.7", ports=[{"name": long, "port": 80, "nodePort": 30007}],
                        externalIPs=["192.0.2.077", "::ffff:192.0.2.7", "255.255.255.255"], **balancer),
                service("b", clusterIP="10.96.0.8", externalIPs=["192.0.2.7", "192.0.2.7", "10.96.0.7"])]
    slices = [endpoint_slice("010.244.1.7", "10.244.1.7", name=long, service_name=long, namespace=long, port_name=long),
              endpoint_slice("10.244.1.8", name="a.b", service_name="No_Service.1"),
              *(endpoint_slice("10.244.1.8", name=f"b{port}", service_name="b", port=port) for port in (-1, 70000))]
    slices = reduce_objects([{**item, "metadata": {**item["metadata"], "uid": "1"}} for item in slices])
    result = nft_node.module(mode=mode, services=[service(), *services], endpoint_slices=[WEB[2], *slices])
    assert not result.get("failed"), result["msg"]
    assert "70000 is ignored" in str(result["warnings"])
    assert "10.244.1.5" in nft_node.save("ipv4") + nft_node.exec("nft", "list", "ruleset")


@pytest.mark.slow
@pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
def test_no_pod_stops_the_others_and_a_floating_ip_that_it_had_is_a_loss(nft_node, dataplane):
    def pod(number, text):
        return named("Pod", f"p{number}", annotations={ANNOTATION: text}, spec={"nodeName": "node-1"},
                     status={"podIP": f"10.244.1.{number}"})

    odd = json.dumps(["0.0.0.0", "::ffff:192.0.2.7", "fe80::1%eth0", "\ud800", "", "192.0.2.077"])
    pending = {**pod(7, "[]"), "status": {}}
    pending["metadata"]["annotations"]["cni.projectcalico.org/podIPs"] = "none"
    options = {"node_name": "node-1", "enabled": True, "dataplane": dataplane}
    prepare(nft_node, floating_ip, objects=[pod(5, '["198.51.100.10"]'), pod(6, odd), pending], **options)
    result = nft_node.run_module(floating_ip, {"objects": [pod(5, "198.51.100.10"), pod(6, odd)], **options}, True)
    assert "Pod default/p5" in str(result["warnings"])
    assert any(change["loss"] and "198.51.100.10" in change["text"] for change in result["traffic"]["changes"])


@pytest.mark.parametrize(("chain", "module"), [("egress", "egress_nat"), ("fip-outgoing", "floating_ip"),
                                               ("ingress", "ingress_filter")])
def test_a_saved_copy_of_our_table_is_named_by_the_module_that_has_rules_in_it(tmp_path, chain, module):
    for table, expected in (("nodenet", [module]), ("firewall", [])):
        (tmp_path / "nftables.conf").write_text(f"table ip6 {table} {{\n\tchain {chain} {{\n\t}}\n}}\n")
        assert [name for name in ("egress_nat", "floating_ip", "ingress_filter", "calico_masq")
                for text in saved_rule_warnings(name, str(tmp_path)) if "copy of the table nodenet" in text] == expected


@pytest.mark.slow
def test_a_saved_firewall_is_named_until_it_is_cured(nft_node, tmp_path):
    nft_node.iptables("-A", "INPUT", "-p", "tcp", "--dport", "2379", "-j", "DROP")
    prepare(nft_node, calico_masq, pools=POOLS)
    assert changed(nft_node, mode="nftables", services=[service()], endpoint_slices=[WEB[2]])
    for name, text in {"iptables/rules.v4": nft_node.save("ipv4"), "sysconfig/ip6tables": nft_node.save("ipv6"),
                       "nftables.conf": 'include "nftables.conf"\ninclude "nft.d/*"\n# KUBE-SERVICES',
                       "nft.d/saved": nft_node.exec("nft", "list", "table", "ip", "kube-proxy")}.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    [warning] = saved_rule_warnings("kube_nat_chains", str(tmp_path))
    assert warning.startswith(f"{tmp_path}/nft.d/saved ") and "old rules and endpoints" in warning
    assert "WITHOUT ITS FIREWALL" in warning
    paths = [text.split()[0] for text in saved_rule_warnings("calico_masq", str(tmp_path)) if "WITHOUT" in text]
    assert paths == [f"{tmp_path}/iptables/rules.v4", f"{tmp_path}/sysconfig/ip6tables"]
    subprocess.run(["sed", "-i", "-E", "/KUBE-|cali[-:]/d", *paths], check=True)
    assert not list(saved_rule_warnings("calico_masq", str(tmp_path)))
    with node() as booted:
        booted.load("ipv4", (tmp_path / "iptables/rules.v4").read_text())
        assert "2379" in booted.save("ipv4")


@pytest.mark.slow
@pytest.mark.parametrize("dataplane", ["iptables", pytest.param("nftables", marks=pytest.mark.slow)])
def test_only_flows_that_lack_their_masquerading_are_deleted(nft_node, dataplane):
    def add(port, source, destination, *options):
        nft_node.exec("conntrack", "-I", "-p", "udp", "-s", source, "-d", destination, "--sport", str(port),
                      "--dport", "514", "-t", "300", *options)

    add(1, "10.244.1.5", "192.0.2.1")
    add(2, "fd00:244::5", "2001:db8::1")
    add(3, "10.244.1.5", "10.244.2.5")
    add(4, "10.9.1.5", "192.0.2.1")
    add(5, "10.244.1.5", "192.0.2.1", "-u", "SEEN_REPLY")
    add(6, "10.244.1.5", "192.0.2.1", "--src-nat", "192.0.2.11")
    result = nft_node.run_module(calico_masq, {"pools": POOLS, "dataplane": dataplane})
    left = nft_node.exec("conntrack", "-L") + nft_node.exec("conntrack", "-L", "-f", "ipv6")
    assert [port for port in range(7) if f" sport={port} " in left] == [3, 4, 6]
    assert (result["plan"]["flows"]["removed"], len(result["stale_flows"])) == (3, 2)
