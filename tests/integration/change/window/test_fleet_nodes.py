# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the summary says about nodes that join, leave or are down, and how it ends."""

from __future__ import annotations

import json

import pytest
import yaml
from support.fakes.programs import running
from support.harness.node import node
from support.networks.small_fleet import SmallFleet
from support.samples.builders import endpoint_slice, service

GATE = {"node_refuse": ["losses"]}
CALICO = {"node_calico_nat": True, "calico_nat_masq_pools": [{"cidr": "10.244.0.0/16", "masquerade": True}],
          "calico_nat_service_loop_block_cidrs": ["10.96.0.0/12", "198.18.0.0/24"]}


def ingress():
    """Return a load balancer with two ports and the policy Local, whose only pod is on node2."""
    ports = [{"name": "http", "port": 80, "nodePort": 31080}, {"name": "https", "port": 443, "nodePort": 31443}]
    balancer = service("ingress", clusterIP="10.96.0.20", type="LoadBalancer", externalTrafficPolicy="Local",
                       healthCheckNodePort=32000, ports=ports)
    pods = {**endpoint_slice(name="ingress", service_name="ingress"),
            "ports": [{"name": "http", "port": 8080}, {"name": "https", "port": 8443}],
            "endpoints": [{"addresses": ["10.244.2.11"], "nodeName": "node2"}]}
    return [{**balancer, "status": {"loadBalancer": {"ingress": [{"ip": "198.51.100.1"}]}}}, pods]


def export_with(site, items=(), nodes=("node1", "node2")):
    cluster = json.loads((site.folder / "cluster.json").read_text())
    kept = [item for item in cluster["items"] if item["kind"] != "Node"]
    cluster["items"] = [*({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}} for name in nodes),
                        *kept, *items]
    site.fleet.write("cluster.json", cluster)


def saved(site):
    return json.loads((site.folder / site.plan).read_text())


def heads(site):
    return [(entry["sign"], entry["title"], entry["change"], entry["hosts"]) for entry in saved(site)["entries"]]


@pytest.mark.parametrize("mode", ["iptables", "nftables"])
def test_the_module_refuses_nothing_on_a_node_without_rules(mode):
    balancer, pods = ingress()
    with node(mode=mode) as new:
        new.add_interface("eth0", ["192.0.2.11/24"])
        new.ip("route", "add", "10.244.1.10/32", "dev", "eth0")
        result = new.module(check=True, services=[balancer], endpoint_slices=[pods], node_name="node1", mode=mode,
                            refuse=["losses"])
    assert not result.get("failed") and result["traffic"]["effects"]["dropped"] and not result["traffic"]["losses"]


@pytest.mark.slow
def test_a_new_node_is_one_entry_without_a_loss(make_site, stack):
    site = make_site("role")
    for host in site.fleet.nodes.values():
        host.forward()
    export_with(site, ingress())
    site.set(**CALICO)
    site.fleet.run("site.yml", nodenet_accept="198.18.0.0/24").ok()
    site.fleet.nodes["node3"] = stack.enter_context(node())
    site.fleet.nodes["node3"].add_interface("eth0", ["192.0.2.13/24", "2001:db8::13/64"])
    site.fleet.nodes["node3"].forward()
    site.export(pod=6)
    export_with(site, ingress(), ["node1", "node2", "node3"])
    site.set(**CALICO, **GATE)
    site.review().ok()
    new, *others = heads(site)
    assert new == ("+", "node node3", "first rules for 5 Services and 3 Calico entries", ["node3"])
    agent = ("~", "node agent", "this version is installed", ["node3"])
    assert [hosts for *_head, hosts in others[:-1]] == [["node1", "node2"]] and others[-1] == agent
    assert saved(site)["verdict"]["result"] == "no loss"
    egress = [{"from": "10.244.3.0/24", "address": "192.0.2.43", "announce": True}]
    assert "egress addresses: 192.0.2.43" in site.review("--limit=node3", node_egress=egress).ok().stdout
    assert "Not read because of --limit: 2 hosts" in site.review("--limit=node3").ok().stdout
    assert heads(site) == [new, agent]
    site.write("--limit=node3").ok()
    assert site.hosts_with("10.244.1.6") == ["node3"]


@pytest.mark.slow
def test_a_node_that_has_left_has_an_entry_although_no_rule_changes(make_site):
    site = make_site("apply")
    export_with(site, nodes=["node1"])
    assert "WARNING (node2): not a Node of the cluster" in site.review().ok().stdout
    assert heads(site)[0] == ("-", "node node2", "no longer in the cluster", [])
    del site.fleet.nodes["node2"]
    site.set()
    assert "does not contact it, so its floating IPs cannot be checked" in site.review().ok().stdout
    assert heads(site)[0] == ("-", "node node2", "no longer in the cluster", [])
    site.write().ok()
    site.review().ok()
    assert heads(site) == []


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("keywords", "host"), [
    ({}, "node1"), ({"strategy": "free"}, "node2"),
    *(({"serial": 1, "max_fail_percentage": 100}, host) for host in ("node1", "node2"))], ids=str)
def test_a_host_that_fails_before_the_role_makes_the_verdict_unknown(make_site, stack, keywords, host):
    site = make_site("role")
    if "serial" in keywords:
        site.fleet.nodes["node3"] = stack.enter_context(node())
        site.set()
        # Ansible ends the run when all hosts of a batch fail.
        keywords = {**keywords, "serial": 2}
    early = [{"ansible.builtin.fail": {}, "when": f"inventory_hostname == '{host}'"}]
    site.fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, "pre_tasks": early,
                                   "roles": ["metal.nodenet.node"], **keywords}])
    site.review().failed()
    assert list(saved(site)["failed"]) == [host] and saved(site)["verdict"]["result"] == "unknown"
    assert "<h1>The plan may have losses</h1>" in (site.folder / site.plan).with_suffix(".html").read_text()


@pytest.mark.slow
def test_a_host_that_the_play_ends_has_not_failed(make_site, tmp_path):
    site = make_site("role")
    [play] = yaml.safe_load((tmp_path / "site.yml").read_text())
    early = [{"ansible.builtin.meta": "end_host", "when": "inventory_hostname == 'node2'"}]
    site.fleet.write("site.yml", [{**play, "pre_tasks": early}])
    site.review().ok()
    assert not saved(site)["failed"] and saved(site)["verdict"]["result"] == "no loss"
    assert "<h1>The plan has no losses</h1>" in (site.folder / site.plan).with_suffix(".html").read_text()


@pytest.mark.slow
def test_a_refusal_is_printed_once_without_our_source(make_site):
    site = make_site("apply")
    site.export(without=["shop/cart"])
    site.set(**GATE)
    review, write = site.review().failed(), site.write().failed()
    # After the recap, a write has a table with the result of each host.
    for run, text in ((review, review.text), (write, write.text.partition("PLAY RECAP")[0])):
        assert text.count("are refused") == 1, run.text
        assert "Origin:" not in run.text and "Node[1-2]" not in run.text, run.text
    assert "<h1>The plan has losses</h1>" in (site.folder / site.plan).with_suffix(".html").read_text()


@pytest.mark.slow
def test_beside_kube_proxy_the_plan_says_that_the_rules_are_equal(make_site, stack, tmp_path):
    site = make_site("apply")
    for name, host in site.fleet.nodes.items():
        (tmp_path / name).mkdir(exist_ok=True)
        stack.enter_context(running("kube-proxy", host, tmp_path / name))
    site.set(node_state_dir=f"{tmp_path}/other/{{{{ inventory_hostname }}}}", node_persistence=False,
             node_remember=True, node_kube_nat=True)
    # The second plan has a cached result.
    for _round in range(2):
        run = site.review().ok()
        assert ("the rules on node[1-2] equal those of the running kube-proxy. Only the stored configuration would "
                "change") in run.stdout
        assert "2 nodes: 2 with equal rules" in run.stdout and "metal.nodenet.apply" not in run.text
        assert run.flat.count("node_kube_nat: false") == run.flat.count("hand over") == 1
        assert all(group["changed"] for group in saved(site)["groups"])
        assert any("hand over" in warning["text"] for warning in saved(site)["warnings"])
    site.export(pod=6)
    run = site.review().ok()
    assert run.flat.count("node_kube_nat: false") == run.flat.count("hand over") == 1
    assert "hand over" in run.stdout and "2 to change" in run.stdout and "equal" not in run.stdout
    assert run.flat.count("kube-proxy is running") == 1


@pytest.mark.slow
def test_beside_kube_proxy_no_write_is_offered_and_a_refused_one_changes_no_sysctl(make_site, stack, tmp_path):
    site = make_site("role", hosts=1)
    host, sysctls = site.fleet.nodes["node1"], tmp_path / "sysctl.conf"
    stack.enter_context(running("kube-proxy", host, tmp_path))
    host.exec("sysctl", "-qw", "net.ipv4.ip_forward=0")
    site.export(pod=6)
    site.set(node_kube_nat=True, node_prerequisites=True, prerequisites_install=False, prerequisites_br_netfilter=False,
             prerequisites_sysctl_file=str(sysctls), prerequisites_modules_file=str(tmp_path / "modules.conf"))
    review = site.review("--limit=node1").ok()
    assert "hand over to the role follow" in review.flat and "nodenet_plan" not in review.flat
    assert review.flat.count("does not answer on its metrics address") <= 1
    assert site.is_refused("docs/follow.md. Only if it writes no rules, set node_takeover: true", "--limit=node1")
    assert host.exec("sysctl", "-n", "net.ipv4.ip_forward") == "0\n" and not sysctls.exists()


@pytest.mark.slow
def test_a_node_without_pods_retires_without_a_broken_expectation(make_site):
    site = make_site("role")
    host, export = site.fleet.nodes["node2"], site.fleet.read("cluster.json")
    host.exec("sh", "-c", "sysctl -qw net.ipv4.ip_forward=1; ip route add default via 192.0.2.1")
    export["items"][1]["spec"] = {"podCIDRs": ["10.244.2.0/24"]}
    site.fleet.write("cluster.json", export)
    site.set(node_state="absent", node_expect=[{"from": "pods", "to": "shop/cart"}])
    assert "BREAK" not in site.review("--limit=node2").ok().text
    host.add_interface("cali1", [])
    host.ip("route", "add", "10.244.2.7", "dev", "cali1")
    site.review("--limit=node2").failed("BREAK")


def shop(nodes, **changes):
    """Return a cluster of twelve Services. ``changes``: fields of the spec, or the ``target`` port, by name."""
    local, balancer = {"externalTrafficPolicy": "Local"}, {"type": "LoadBalancer"}
    services = {
        "default/kubernetes": ([443], {}), "kube-system/kube-dns": ([53], {}), "cache/valkey": ([6379], {}),
        "db/postgres": ([(5432, 31432)], balancer), "logging/syslog": ([(514, 30514)], balancer),
        "ingress/ingress-nginx": ([(80, 30080), (443, 30443)], {**balancer, **local, "healthCheckNodePort": 32000}),
        "mail/smtp": ([25], {"externalIPs": ["198.51.100.25"]}), "storage/nas": ([2049], {}),
        "monitoring/grafana": ([(80, 30300)], {"type": "NodePort"}),
        **{f"shop/{name}": ([80], {}) for name in ("api", "cart", "web")}}
    items = [{"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}} for name in nodes]
    for number, (key, (ports, spec)) in enumerate(services.items(), 1):
        namespace, name = key.split("/")
        spec = {**spec, **changes.get(name, {}), "clusterIP": f"10.96.0.{number}",
                "clusterIPs": [f"10.96.0.{number}", f"fd00:96::{number}"], "ipFamilies": ["IPv4", "IPv6"],
                "ports": [{"name": f"p{index}", **dict(zip(("port", "nodePort"), port if isinstance(port, tuple)
                                                           else [port], strict=False))}
                          for index, port in enumerate(ports)]}
        targets = [{"name": f"p{index}", "port": spec.pop("target", 8080) + index} for index in range(len(ports))]
        ingress_ips = [{"ip": f"198.51.100.{number}"}] if spec.get("type") == "LoadBalancer" else []
        objects = [{**service(name, **spec), "status": {"loadBalancer": {"ingress": ingress_ips}}}]
        for family, prefix in (("IPv4", "10.244.{}.{}"), ("IPv6", "fd00:244:0:{}::{}")):
            pods = [{"addresses": [prefix.format(host, number)], "nodeName": f"node{host}"}
                    for host in ([1, 2] if name == "ingress-nginx" else [2])]
            objects.append({**endpoint_slice(name=f"{name}-{family.lower()}", service_name=name), "ports": targets,
                            "addressType": family, "endpoints": pods})
        items += [{**item, "metadata": {**item["metadata"], "namespace": namespace}} for item in objects]
    return {"apiVersion": "v1", "kind": "List", "items": items}


@pytest.mark.slow
def test_a_new_node_and_five_edits_take_twenty_lines(stack, tmp_path):
    fleet = SmallFleet(tmp_path, {})

    def add_nodes(*numbers):
        for number in numbers:
            host = fleet.nodes[f"node{number}"] = stack.enter_context(node())
            host.add_interface("eth0", [f"192.0.2.1{number}/24", f"2001:db8:1::1{number}/64"])
            host.add_interface("eth1", [f"172.20.0.1{number}/24"])
            host.forward()

    variables = {
        "node_cluster": "cluster.json", "node_name": "{{ inventory_hostname }}", "node_prerequisites": False,
        "persistence_units": "never", "kube_nat_detect_local": {"cidrs": ["10.244.0.0/16", "fd00:244::/48"]},
        "node_calico_nat": True, "calico_nat_host_ips": False,
        "calico_nat_masq_pools": [{"cidr": cidr, "masquerade": True} for cidr in ("10.244.0.0/16", "fd00:244::/48")],
        "calico_nat_service_loop_block_cidrs": ["10.96.0.0/12", "198.51.100.0/25", "fd00:96::/108"]}
    add_nodes(1, 2)
    fleet.set_variables(**variables)
    fleet.write("cluster.json", shop(fleet.nodes))
    fleet.role("node").ok()
    add_nodes(3)
    fleet.set_variables(**variables, kube_nat_allowed_external_ips=["198.51.100.0/28"],
                        kube_nat_nodeport_addresses=["192.0.2.0/24"])
    fleet.write("cluster.json", shop(fleet.nodes, grafana={"externalTrafficPolicy": "Local"}, api={"target": 9090}))
    fleet.nodes["node2"].iptables("-t", "nat", "-I", "KUBE-SERVICES", "-d", "10.96.0.99", "-p", "tcp", "--dport", "80",
                                  "-j", "DNAT", "--to-destination", "10.244.2.99:8080")
    output = fleet.role("node", "--check", nodenet_dir="reports").failed("Losses are refused").stdout
    summary = output.partition("Summarise the changes]")[2].partition("\n\n")[2].partition("\nReport: ")[0]
    print(summary)
    assert [entry["title"] for entry in fleet.read("reports/review.json")["entries"]] == [
        "kube_nat_allowed_external_ips", "kube_nat_nodeport_addresses", "Service monitoring/grafana", "drift",
        "node node3", "Service shop/api", "node agent"]
    # Each loss has one more line, which says who uses it, and so has the agent.
    assert summary.count("no recent connections") == 4
    edits, _word, rest = summary.partition("OPENS")
    assert len(edits.splitlines()) + len(rest[rest.index("\nwarning") + 1:].splitlines()) - 5 <= 20
    # On node1, grafana loses its last endpoint, which opens nothing.
    assert {host for row in fleet.read("reports/review.json")["exposure"] for host in row["hosts"]} == {"node3"}
    assert "0 → 3.4e+38 addresses" in rest
    assert "5 edits and drift and changes of the host, 4 with losses" in summary
