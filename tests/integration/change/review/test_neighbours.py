"""The review knows what the node's neighbours have: bridges of virtual machines, published ports and VPNs."""

from __future__ import annotations

import re
from contextlib import ExitStack
from functools import partial

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.commands import steps
from ansible_collections.metal.nodenet.plugins.module_utils.harms.harm import harms_in
from ansible_collections.metal.nodenet.plugins.module_utils.system.localnet_options import ALONE
from support.drivers.role import DrivenFleet
from support.harness.node import node
from support.networks.tried_site import TriedSite
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, service

SYSCTLS = [f"net.bridge.bridge-nf-call-{tool}=0" for tool in ("iptables", "ip6tables")]
DOCKER = ["-P FORWARD DROP", "-A FORWARD -i docker0 -j ACCEPT"]
FLANNEL = ["-A FORWARD -s 10.244.0.0/16 -j ACCEPT", "-A FORWARD -d 10.244.0.0/16 -j ACCEPT"]
#: The plugin "firewall" of the CNI accepts each pod by its address.
OF_EACH_POD = [f"-A FORWARD -s 10.244.1.{last} -j ACCEPT" for last in (5, 6)]


@pytest.fixture
def host():
    with node() as one, node() as first, node() as second:
        one.add_interface("eth0", ["192.0.2.11/24"])
        one.exec("sysctl", "-qw", "net.ipv4.ip_forward=1", *SYSCTLS)
        one.exec("ip", "-batch", "-", text="route replace default via 192.0.2.1\nlink add cni0 up type bridge\n"
                                           "addr add 10.244.1.1/24 dev cni0")
        for last, pod in ((5, first), (6, second)):
            one.ip("link", "add", f"veth{last}", "up", "master", "cni0", "type", "veth", "peer", "name", "eth0",
                   "netns", pod.name)
            pod.exec("ip", "-batch", "-", text=f"link set eth0 up\naddr add 10.244.1.{last}/24 dev eth0")
        yield one


def add_machines(host, address=""):
    host.exec("ip", "-batch", "-", text="\n".join([
        "link add vmbr0 up type bridge", *([f"addr add {address} dev vmbr0"] if address else ()),
        *(f"link add {name} up master vmbr0 type veth peer name in-{name}\nlink set in-{name} up"
          for name in ("vm0", "vm1"))]))


@pytest.mark.parametrize(("rules", "machines", "cut"), [
    ([], None, []), (FLANNEL, "", []), ([*DOCKER, *FLANNEL], None, []), ([*DOCKER, *OF_EACH_POD], None, []),
    ([*DOCKER, OF_EACH_POD[0]], None, ["cni0"]), ([*DOCKER, *FLANNEL], "", ["vmbr0"]),
    ([*DOCKER, *FLANNEL], "198.51.100.1/24", ["vmbr0"]),
    ([*DOCKER, *FLANNEL, "-A FORWARD -i vmbr0 -o vmbr0 -j ACCEPT"], "198.51.100.1/24", []),
    ([*DOCKER, *FLANNEL, "-A FORWARD -m physdev --physdev-is-bridged -j ACCEPT"], "", [])])
def test_only_a_bridge_whose_traffic_the_rules_will_drop_is_lost(host, tmp_path, rules, machines, cut):
    for rule in rules:
        host.iptables(*rule.split())
    if machines is not None:
        add_machines(host, machines)

    def found(sets):
        step = {"name": ALONE, "module": "prepare_node", "options": {
            "install": False, "br_netfilter": False, "bridge_nf_call": sets, "sysctl_file": str(tmp_path / "sysctl")}}
        result = host.run_module(steps, {"steps": [step]}, check=True)["step_results"][ALONE]
        assert not result.get("failed"), result
        return harms_in(result)

    assert {harm.subject: harm.is_certain for harm in found(True)} == dict.fromkeys(cut, True)
    assert not found(False)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("way", ["role", "apply"])
def test_a_lost_bridge_is_refused_until_it_is_accepted_also_if_no_rule_changes(host, tmp_path, way):
    fleet = DrivenFleet(tmp_path, {"node1": host}, node_name="node1", node_cluster="cluster.json",
                        persistence_units="never", prerequisites_install=False, prerequisites_br_netfilter=False,
                        prerequisites_sysctl_file=str(tmp_path / "sysctl.conf"))
    fleet.write("cluster.json", {"kind": "List", "items": [kubernetes_node("node1"), service(), endpoint_slice()]})
    fleet.role("node", node_prerequisites=False, nodenet_commit_confirm=False).ok()
    for rule in (*DOCKER, *FLANNEL):
        host.iptables(*rule.split())
    add_machines(host)

    def write(**variables):
        return fleet.role("node", **variables) if way == "role" else fleet.run("metal.nodenet.apply", **variables)

    review = fleet.role("node", "--check") if way == "role" else fleet.run("metal.nodenet.plan")
    assert "LOSS ~ bridge vmbr0" in review.flat and "the policy DROP in chain FORWARD" in review.flat, review.text
    write().failed("vmbr0")
    assert host.exec("sysctl", "-n", "net.bridge.bridge-nf-call-iptables") == "0\n"
    write(nodenet_accept="vmbr0").ok()
    assert host.exec("sysctl", "-n", "net.bridge.bridge-nf-call-iptables") == "1\n"


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("way", "cure"), [("prepare", None), ("prerequisites", {"node_refuse": []})])
def test_a_lost_bridge_stops_all_hosts_of_a_run_without_rules(host, tmp_path, way, cure):
    with node() as other:
        other.exec("sysctl", "-qw", *SYSCTLS)
        fleet = DrivenFleet(tmp_path, {"node0": other, "node1": host}, prerequisites_install=False,
                            prerequisites_br_netfilter=False,
                            prerequisites_sysctl_file=f"{tmp_path}/{{{{ inventory_hostname }}}}.conf")
        for rule in (*DOCKER, *FLANNEL):
            host.iptables(*rule.split())
        add_machines(host)
        write = partial(fleet.playbook if way == "prepare" else fleet.role, way)

        def values():
            return [one.exec("sysctl", "-n", "net.bridge.bridge-nf-call-iptables").strip() for one in (other, host)]

        if cure:
            write("--check", node_refuse=["losses"]).failed("LOSS ~ bridge vmbr0")
        refused = write().failed("LOSS ~ bridge vmbr0")
        assert values() == ["0", "0"] and not list(tmp_path.glob("*.conf"))
        write(**cure or {"nodenet_accept": re.findall(r"nodenet_accept=(\S+)", refused.flat)[-1]}).ok()
        assert values() == ["1", "1"]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("way", ["role", "apply"])
def test_an_expectation_that_a_sysctl_of_the_run_stops_is_a_break(host, tmp_path, way):
    fleet = DrivenFleet(tmp_path, {"node1": host}, node_name="node1", node_cluster="cluster.json",
                        persistence_units="never",
                        node_expect=[{"from": "10.244.1.5", "to": "10.244.1.6:8080"}], prerequisites_install=False,
                        prerequisites_br_netfilter=False, prerequisites_sysctl_file=str(tmp_path / "sysctl.conf"))
    fleet.write("cluster.json", {"kind": "List", "items": [
        {**kubernetes_node("node1"), "spec": {"podCIDRs": ["10.244.1.0/24"]}}, service(), endpoint_slice()]})
    host.iptables("-A", "FORWARD", "-p", "tcp", "--dport", "8080", "-j", "DROP")
    fleet.role("node", node_prerequisites=False, nodenet_commit_confirm=False).ok()
    write = fleet.role("node") if way == "role" else fleet.run("metal.nodenet.apply")
    write.failed("BREAK ! expectation 10.244.1.5 to 10.244.1.6:8080", "1 broken by this run")
    assert host.exec("sysctl", "-n", "net.bridge.bridge-nf-call-iptables") == "0\n"


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
@pytest.mark.parametrize(("port", "target", "is_loss"), [
    (443, "172.17.0.2:8080", True), (443, "10.244.1.6:8080", True), (443, "10.244.1.5:8443", False),
    (444, "172.17.0.2:8080", False)], ids=["Docker", "another pod", "the same pod", "another port"])
def test_a_port_that_another_program_leads_elsewhere_is_lost(host, tmp_path, mode, port, target, is_loss):
    for rule in ("-N PUBLISHED", "-A PREROUTING -m addrtype --dst-type LOCAL -j PUBLISHED",
                 f"-A PUBLISHED -p tcp --dport {port} -j DNAT --to-destination {target}"):
        host.iptables("-t", "nat", *rule.split())
    ingress = {**service(type="LoadBalancer", ports=[{"name": "http", "port": 443}]),
               "status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.11"}]}}}

    def write(**options):
        return host.module(services=[ingress], endpoint_slices=[endpoint_slice(endpoint("10.244.1.5"))], mode=mode,
                           state_dir=str(tmp_path), remember=True, **options)

    lost = [change for change in write(check=True)["traffic"]["changes"] if change["loss"]]
    assert {change["reason"] for change in lost} == ({f"another program leads this port to {target}"} if is_loss
                                                     else set())
    assert bool(write(refuse=["losses"]).get("failed")) == is_loss
    if mode == "iptables":
        write()
        host.iptables("-t", "nat", "-F", "KUBE-SERVICES")
        assert not write(check=True)["traffic"]["losses"]


@pytest.mark.slow
def test_a_pod_is_not_reached_if_a_routing_rule_sends_its_packets_into_a_vpn(tmp_path):
    with ExitStack() as stack:
        site = TriedSite(stack, tmp_path)
        site.fleet = DrivenFleet(tmp_path, site.fleet.nodes)
        site.set([{"from": "nodes", "to": "shop/inner", "family": "ipv4"}, {"from": "pods", "to": "198.18.0.9:5432"}])
        site.hosts["node2"].add_interface("vpn0", ["100.64.0.7/32"])
        site.hosts["node2"].exec("ip", "-batch", "-", text="\n".join([
            "route add default via 100.64.0.1 dev vpn0 onlink table 52", "rule add to 10.244.2.0/24 lookup 52"]))
        review = site.run("role", "--check", "--limit", "node2").ok().flat
    assert "2 not met" in review and "of table 52 sends it to vpn0, and not to the pod" in review, review
