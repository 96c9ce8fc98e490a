# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The audit names what breaks services besides kube-proxy's own rules, and raises no alarm about what may be meant.

``explain`` gives each outage the same code.
"""

from __future__ import annotations

import json
import socket
from contextlib import ExitStack

import pytest
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible_collections.metal.nodenet.plugins.module_utils.audit.comparison import Compared, Comparison
from ansible_collections.metal.nodenet.plugins.module_utils.audit.diagnosed import diagnose_node
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis import diagnosis
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.check import Check
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.checks import delivery
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.checks.conntrack_table import capacity_findings
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.module import KUBE_NAT_CHAINS
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_capture import CapturedState, capture
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_kernel import KernelState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.result import RunResult
from ansible_collections.metal.nodenet.plugins.module_utils.runs.arguments import ARGUMENTS
from support.drivers.audits import alarms, audit_live, audit_saved
from support.drivers.controller import Controller
from support.drivers.explain import codes_of, explain
from support.drivers.traces import trace_state
from support.harness.node import node
from support.networks.pod_network import PodNetwork
from support.packets.kernel_trace import inside
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, service

#: node-2 has its pod at the address of the client, so that requests to it are answered.
LOCAL, REMOTE = "10.244.2.5", "10.245.0.5"
WEB, FAR, DNS = "default/web:http", "default/far:http", "default/dns:http"
ALL = [DNS, FAR, WEB]
#: The clients of an audit, as the source and the frontend that ``explain`` is asked about.
CLIENTS = [("10.244.1.5", "cluster_ip"), ("node-1", "cluster_ip"), ("198.51.100.7", "node_port"),
           ("192.0.2.50", "node_port"), (LOCAL, "cluster_ip")]
#: The findings that concern no connection of these clients, by the beginning of their text, with the reason.
NOT_EXPLAINED = {"delivery is not checked": "the limit of traces concerns only the audit of all services",
                 "later packets are dropped": "with untracked replies, this happens only to pods of node-2"}
#: With these codes, new connections still work.
HARMLESS = ("old-mode", "old-backend", "old-flows", "default-route", "wrong-cluster-cidr")


def objects(more=0):
    items = [{**kubernetes_node(f"node-{at}", addresses=[{"type": "InternalIP", "address": address}]),
              "spec": {"podCIDRs": [f"10.{243 + at}.0.0/16"]}}
             for at, address in ((1, "192.0.2.11"), (2, "192.0.2.99"))]
    services = [("web", LOCAL, "TCP"), ("far", REMOTE, "TCP"), ("dns", LOCAL, "UDP"),
                *((f"app{at}", f"10.245.1.{at + 1}", "TCP") for at in range(more))]
    for at, (name, address, protocol) in enumerate(services, 1):
        items += [service(name, clusterIP=f"10.96.0.{at}", type="NodePort",
                          ports=[{"name": "http", "port": 80, "protocol": protocol, "nodePort": 30000 + at}]),
                  endpoint_slice(endpoint(address, node="node-1" if address == LOCAL else "node-2"), name=name,
                                 service_name=name, protocol=protocol)]
    return items


class Site:
    """A node with two pods, and its cluster."""

    def __init__(self, network, folder):
        self.node, self.pod, self.folder = network.node, network.pod_nodes[0], folder
        self.options = {"cluster": str(folder / "cluster.json"), "node_name": "node-1", "layout": "1.36",
                        "detect_local": {"cidrs": ["10.244.0.0/15"]}, **self.node.options}

    def apply(self, items, **options):
        self.items, self.options = items, {**self.options, **options}
        (self.folder / "cluster.json").write_text(json.dumps({"kind": "List", "items": items}))
        assert not self.node.module(**self.options).get("failed")

    def run(self, script):
        self.node.exec("sh", "-ec", script.replace("iptables ", "iptables-nft "))

    def findings(self, changing=()):
        """Return the findings by code. They must be the same for the kernel, for its capture, and in ``explain``."""
        params = ArgumentSpecValidator(**ARGUMENTS["kube_nat_chains"]).validate(self.options).validated_parameters
        comparison = Comparison(KUBE_NAT_CHAINS, KUBE_NAT_CHAINS.options.from_params(
            {**params, "cluster": self.options["cluster"]}, check_mode=True), self.items)
        found, captured = inside(self.node, lambda: (
            diagnose_node(comparison, KernelState(), Compared(RunResult()), changing), capture(KernelState())))
        state = CapturedState(json.loads(json.dumps(captured)))
        assert diagnose_node(comparison, state, Compared(RunResult()), changing) == found
        for finding in (finding for finding in found if not finding.evidence.startswith((*NOT_EXPLAINED,))):
            answers = (self.explain(state, name, *client) for name in finding.subject[:2] or [FAR]
                       for client in CLIENTS)
            answer = next((answer for answer in answers if finding.code in codes_of(answer, "node-1")), None)
            assert answer, f"explain does not report {finding}"
            assert finding.code in HARMLESS or blames_first_node(answer), answer.details
        return {one.code: one for one in found}

    def explain(self, state, name, source="10.244.1.5", frontend=""):
        """Return the answer. The path ends at node-2, which has no state."""
        return explain(self.items, {"node-1": state}.get, source, name, frontend, "node-1",
                       nodeport_addresses=self.options.get("nodeport_addresses"))


def blames_first_node(answer):
    """Return whether an answer would not be Yes even if all other nodes passed the connection."""
    return any(path.problem and path.problem.node == "node-1" for path in answer.paths) or (
        answer.word != "yes" and any(finding.severity == "broken" for finding in answer.findings))


BOTH_MODES = pytest.mark.parametrize("site", ["iptables", "nftables"], indirect=True)


@pytest.fixture
def site(request, tmp_path):
    with ExitStack() as stack:
        one = stack.enter_context(node("nft", getattr(request, "param", "iptables")))
        one.add_interface("eth0", ["192.0.2.11/24"])
        network = stack.enter_context(PodNetwork(one, 2))
        network.client.ip("addr", "add", REMOTE, "dev", "lo")
        stack.enter_context(network.client.listen(REMOTE, 8080))
        stack.enter_context(network.pod_nodes[1].listen(LOCAL, 8080))
        found = Site(network, tmp_path)
        found.run("ip route add default via 192.0.2.1; ip route add 10.245.0.0/16 via 192.0.2.99")
        found.apply(objects())
        yield found


def firewall(hook, rule):
    return f"nft 'table inet guard {{ chain c {{ type filter hook {hook}; {rule}; }}; }}'"


def connects(host, address, seconds):
    try:
        inside(host, lambda: socket.create_connection((address, 80), seconds).close())
    except OSError:
        return False
    return True


@pytest.mark.seeded(cases=5)
@pytest.mark.parametrize(("fault", "code", "words", "services"), [
    ("sysctl net.ipv4.ip_forward=0", "forwarding-off", "net.ipv4.ip_forward is 0", ALL),
    ("iptables -P FORWARD DROP", "blocked", "the policy DROP in chain FORWARD of table filter", ALL),
    ("iptables-legacy -w -A FORWARD -d 10.245.0.0/16 -p tcp --dport 8080 -j REJECT", "blocked", "rejected by", [FAR]),
    (firewall("forward priority 9", "tcp sport 8080 drop"), "blocked", "replies are dropped", [FAR, WEB]),
    (firewall("prerouting priority raw", "ip daddr 10.96.0.2 notrack"), "untracked", "table inet guard", [FAR]),
    (firewall("prerouting priority raw", "tcp sport 8080 notrack"), "untracked", "replies are untracked", [FAR, WEB]),
    ("nft 'table ip old { chain c { type nat hook prerouting priority -110; ip daddr 10.96.0.2 dnat to 10.9.9.9; }; }'",
     "diverted", "dnat to 10.9.9.9", [FAR]),
    ("ip route add blackhole 10.245.0.0/24", "no-route", "blackhole 10.245.0.0/24", [FAR]),
    ("ip rule add pref 7 to 10.245.0.0/24 prohibit", "no-route", "routing rule 7", [FAR]),
])
@BOTH_MODES
def test_outages(site, fault, code, words, services):
    assert connects(site.pod, "10.96.0.2", 30)
    site.run(fault)
    assert not connects(site.pod, "10.96.0.2", 0.2)
    found = site.findings()[code]
    assert (found.severity, list(found.subject)) == ("broken", services)
    assert words in found.evidence


@pytest.mark.slow
def test_a_rule_that_leaves_the_nat_table_is_named(site):
    site.run("iptables -t nat -N OTHER; iptables -t nat -I PREROUTING -g OTHER")
    assert not connects(site.pod, "10.96.0.2", 0.2)
    assert "`-g OTHER` in chain PREROUTING" in site.findings()["diverted"].evidence
    answer = inside(site.node, lambda: site.explain(KernelState(), FAR))
    assert ("Rule", "table nat, chain PREROUTING, rule 1: -g OTHER") in answer.details


def test_a_check_that_fails_or_lacks_a_part_is_named_and_the_others_run(site, monkeypatch):
    site.run("iptables -P FORWARD DROP")
    (site.folder / "node-1.iptables-save").write_text(site.node.save("ipv4"))
    findings = audit_saved(site.items, site.folder / "node-1", node_name="node-1")["findings"]
    [note] = [finding["evidence"] for finding in findings if finding["code"] == "not-diagnosed"]
    parts, _colon, subjects = note.partition(": ")
    assert parts.startswith("not checked without the node's") and "routes and sysctls" in parts and "UDP flows" in parts
    assert {"routes to pods", "addresses of the node", "tunnels", "reverse paths", "pods to the outside",
            "UDP flows"} <= set(subjects.split(", "))

    site.run("iptables -P FORWARD ACCEPT; iptables -I FORWARD -p udp -j DROP")
    faulty = Check("luck", of_family=lambda _view: {}["key"], of_hop=lambda _hop: {}["key"])
    monkeypatch.setattr(diagnosis, "CHECKS", (faulty, *diagnosis.CHECKS))
    findings = site.findings()
    assert findings["check-failed"].severity == "error"
    assert {code: one.evidence.partition(" (test_diagnosis.py, line")[0] for code, one in findings.items()} == {
        "check-failed": "ipv4: luck could not be checked: KeyError: 'key'",
        "blocked": "requests are dropped by the rule `-p udp -j DROP` in chain FORWARD of table filter"}
    answer = inside(site.node, lambda: site.explain(KernelState(), WEB))
    assert (answer.word, codes_of(answer, "node-1")) == ("unknown", {"check-failed"})


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@BOTH_MODES
def test_a_certain_cause_is_not_also_noted_as_uncertain(site):
    site.run("ip link add cni0 up type bridge; ip addr add 10.244.0.1/24 dev cni0; sysctl net.ipv4.ip_forward=0;"
             f"ip link add veth5 master cni0 up type veth peer name eth5 netns {site.pod.name};"
             "ip link set veth5 type bridge_slave hairpin on")
    site.pod.exec("sh", "-ec", "ip addr add 10.244.0.5/24 dev eth5; ip link set eth5 up")
    site.apply([*objects(), service("near", clusterIP="10.96.0.9"),
                endpoint_slice(endpoint("10.244.0.5", node="node-1"), name="near", service_name="near")])
    assert list(site.findings()) == ["forwarding-off"]


@pytest.mark.slow
@pytest.mark.parametrize(("mode", "backend", "code"), [("iptables", "legacy", "old-backend"),
                                                       ("nftables", "nft", "old-mode")])
def test_old_service_rules_differ_if_they_lead_elsewhere(site, mode, backend, code):
    site.run("iptables -t mangle -N KUBE-IPTABLES-HINT")
    with node(backend, mode) as old:
        assert not old.module(**{**site.options, "mode": mode, "backend": backend}).get("failed")
        rules = old.save("ipv4") if mode == "iptables" else old.exec("nft", "list", "table", "ip", "kube-proxy")
    load = ("iptables-legacy-restore", "-w") if mode == "iptables" else ("nft", "-f", "-")
    site.options.update(mode="iptables", backend="auto")
    site.node.exec(*load, text=rules)
    assert {code: one.severity for code, one in site.findings().items()} == {code: "warning"}
    site.node.exec(*load, text="delete table ip kube-proxy\n" * (mode == "nftables")
                   + rules.replace(REMOTE, "10.245.0.77"))
    assert {code: (one.severity, one.subject) for code, one in site.findings().items()} == {
        "old-rules": ("drift", (FAR,))}


@pytest.mark.slow
def test_chains_of_the_kubelet_in_the_other_backend_do_not_stop_an_audit(site):
    options = {name: site.options[name] for name in ("node_name", "layout", "detect_local")}
    site.run("iptables-legacy -w -t mangle -N KUBE-IPTABLES-HINT; iptables-legacy -w -N KUBE-FIREWALL")
    assert alarms(audit_live(site.node, site.items, **options)) == {}
    site.run("iptables-legacy -w -P FORWARD DROP")
    assert list(alarms(audit_live(site.node, site.items, **options))) == ["blocked"]


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize(("change", "codes"), [
    ("true", []),
    ("iptables -t mangle -A POSTROUTING -j TTL --ttl-set 64", []),
    ("ip route add 10.245.0.0/16 via 192.0.2.99 table 52; ip rule add lookup 52", []),
    (firewall("prerouting priority -150", "ct state new tcp dport 30000-32767 drop"), ["restricted"]),
    (f"iptables -N cali-tw-a; iptables -A cali-tw-a -j DROP; iptables -I FORWARD -d {LOCAL} -p udp -j cali-tw-a",
     ["network-policy"]),
    (firewall("forward priority 9", "limit rate over 1000/second drop"), ["uncertain"]),
    (firewall("forward priority 9", "ip saddr 10.244.2.5 ct state new drop"), []),
    ("ip route replace default via 192.0.2.99; ip route del 10.245.0.0/16", ["default-route"]),
])
@pytest.mark.slow
@BOTH_MODES
def test_what_may_be_intended_is_only_noted(site, change, codes):
    site.run(change)
    assert connects(site.pod, "10.96.0.2", 30)
    assert {code: one.severity for code, one in site.findings().items()} == dict.fromkeys(codes, "note")


@pytest.mark.seeded(cases=3)
@pytest.mark.parametrize(("change", "code"), [
    ("ip route del 10.245.0.0/16; ip route add 10.245.9.0/24 via 192.0.2.99", "pod-route"),
    ("ip route add default via 192.0.2.1 table 52; ip rule add to 10.245.0.0/16 lookup 52", "routing-rule"),
    ("iptables -t mangle -A POSTROUTING -o eth0 -j TTL --ttl-set 1", "uncertain"),
    (firewall("postrouting priority 0", "oifname eth0 ip ttl set 1"), "uncertain"),
    ("ip link add docker0 up type bridge; ip addr add 10.245.0.1/24 dev docker0", "address-conflict"),
    (f"ip addr add {REMOTE} dev lo", "address-conflict"),
    (firewall("forward priority 9", "meta mark set 0"), "unmasqueraded"),
    ("ip link add eth1 up type veth peer name far1; ip link set far1 up;"
     "ip addr add 198.51.100.1/30 dev eth1; ip route add 192.0.2.50 dev eth1;"
     "sysctl net.ipv4.conf.eth0.rp_filter=1 net.ipv4.conf.all.rp_filter=0", "asymmetric-route"),
    ("ip link add vx up type vxlan id 1 remote 192.0.2.99 dstport 8472; ip addr add 10.244.0.0/32 dev vx;"
     "ip route replace 10.245.0.0/16 via 10.245.0.0 dev vx onlink; iptables -A INPUT -p udp --dport 8472 -j DROP",
     "blocked"),
])
@pytest.mark.slow
@BOTH_MODES
def test_ways_to_other_hosts(site, change, code):
    site.run(change)
    assert {name: FAR in one.subject for name, one in site.findings().items()} == {code: True}


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("options", "code"), [
    ({"detect_local": {"cidrs": ["172.16.0.0/16"]}}, "wrong-cluster-cidr"),
    ({"nodeport_addresses": ["203.0.113.0/24"]}, "no-node-port-address")])
@pytest.mark.slow
@BOTH_MODES
def test_options_that_contradict_the_cluster(site, options, code):
    site.apply(objects(), **options)
    assert list(site.findings()) == [code]


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@BOTH_MODES
def test_flows_count_unless_their_service_is_changing(site):
    site.run("conntrack -I -p udp -s 10.244.1.5 -d 10.96.0.3 --sport 4000 --dport 80 -r 10.244.9.9 -q 10.244.1.5 "
             "--reply-port-src 8080 --reply-port-dst 4000 -t 600")
    assert site.findings()["dead-flows"].subject == (DNS,)
    answers = inside(site.node, lambda: [site.explain(KernelState(), *question) for question in (
        (DNS,), (DNS, "10.244.1.5", "node_port"), (WEB,))])
    assert [answer.word for answer in answers] == ["partly", "yes", "yes"]
    assert site.findings(changing={"default/dns"}) == {}
    traced = inside(site.node, lambda: trace_state(KernelState(), {
        "source": "10.244.1.5", "source_port": 4000, "protocol": "udp", "destination": "10.96.0.3",
        "destination_port": 80}))
    assert [one["endpoint"] for one in traced["ends"]] == ["10.244.9.9:8080"]


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@BOTH_MODES
def test_a_pod_that_only_an_old_cluster_file_has_is_no_outage(site):
    site.run("ip route add blackhole 10.245.1.0/24")
    site.items = objects(more=1)
    assert site.findings() == {}


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@BOTH_MODES
def test_one_service_among_many_is_found_with_few_traces(site, monkeypatch):
    site.apply(objects(more=60))
    site.run("iptables -I FORWARD -d 10.245.1.51 -j DROP")
    monkeypatch.setattr(delivery, "MOST_TRACED", 12)
    assert {code: one.subject for code, one in site.findings().items()} == {"blocked": ("default/app50:http",)}
    monkeypatch.setattr(delivery, "MOST_TRACED", 1)
    assert list(site.findings()) == ["not-diagnosed"]


@pytest.mark.parametrize(("count", "codes"), [("899", []), ("900", ["conntrack-full"])])
def test_a_nearly_full_conntrack_table(count, codes):
    # The size of the table belongs to the whole machine, so a test must not change it.
    sysctls = {"net.netfilter.nf_conntrack_count": count, "net.netfilter.nf_conntrack_max": "1000"}
    assert [one.code for one in capacity_findings(sysctls)] == codes


@pytest.mark.slow
def test_verify_reports_a_cause_once_and_fails_unless_it_is_accepted(site):
    site.run("iptables -I FORWARD -p tcp --dport 8080 -j DROP")
    controller = Controller(site.folder, dict.fromkeys(("node1", "node2"), site.node), node_name="node-1",
                            nodenet_cluster_file="cluster.json", kube_nat_layout="1.36",
                            kube_nat_detect_local=site.options["detect_local"])
    controller.run("verify", nodenet_ignore=[{"code": "blocked", "subject": "*/far"}]).failed(
        "Broken: node[1-2].", "2 nodes: 2 broken", "Ignored findings: 1")
    assert [(one["subject"], one["nodes"]) for one in controller.report()["findings"]
            if one["severity"] in ("broken", "warning")] == [([WEB], ["node1", "node2"])]
    assert "1 node: 1 broken" in controller.run("verify", "node1", nodenet_fail_on="differs,failed").ok().stdout
    assert "1 node: 1 ok" in controller.run("verify", "node1", nodenet_ignore=["blocked"]).ok().stdout
    controller.run("verify", "node1", nodenet_ignore=["bloked"]).failed(
        "ignore[0] (nodenet_ignore): there is no code 'bloked'")
