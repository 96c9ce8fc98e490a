# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Policies by name, and what no policy denies, in the recorded Calico cluster: through the audit and ``explain``."""

from __future__ import annotations

import gzip
import json
import re

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.workloads import Policy
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.checks import dns_policies
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.policies.peers import labels_of, peers_of
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_files import SavedState
from support.drivers.calico_audits import audit_files
from support.drivers.explain import explain
from support.samples.calico_clusters import assemble

DNS, DB = "10.96.0.10:53/udp", "10.96.0.82:5432"
API_SET = "cali40s:5DYuSn5tLWFQtZEUUL-THHn"


class Recording:
    """The files and objects of a state, which a test may change."""

    def __init__(self, state, folder):
        self.folder, self.items = folder, assemble(state, folder)

    def replace(self, file, pattern, new):
        path = self.folder / file
        packed = file.endswith(".gz")
        text, count = re.subn(pattern, new, (gzip.decompress if packed else bytes)(path.read_bytes()).decode())
        assert count
        path.write_bytes((gzip.compress if packed else bytes)(text.encode()))

    def item(self, kind, name):
        return next(item for item in self.items if (item["kind"], item["metadata"]["name"]) == (kind, name))

    def findings(self, node):
        return audit_files(self.items, self.folder / node, ["kube_nat_chains"])

    def alarms(self, node):
        return {finding["code"]: finding for finding in self.findings(node) if finding["severity"] != "note"}

    def denials(self, node):
        return [finding for finding in self.findings(node) if finding["code"] == "network-policy"]

    def explain(self, source, destination):
        """Return the word of the answer, and the evidence of each code."""
        answer = explain(self.items, lambda node: SavedState(str(self.folder / node)), source, destination)
        return answer.word, {finding.code: finding.evidence for finding in answer.findings}

    def finding_of(self, code, source, destination):
        answer = explain(self.items, lambda node: SavedState(str(self.folder / node)), source, destination)
        return next(finding for finding in answer.findings if finding.code == code)


@pytest.fixture
def recorded(tmp_path):
    return lambda state: Recording(state, tmp_path)


# --- policies by name ---

@pytest.mark.slow
@pytest.mark.parametrize("state", ["healthy", "healthy-nftables"])
def test_an_intended_denial_is_a_note_with_the_name_of_the_policy(recorded, state):
    cluster = recorded(state)
    findings = cluster.findings("node3")
    assert {finding["severity"] for finding in findings} == {"note"}
    assert ["NetworkPolicy shop/db-from-api (ingress)"] in [finding["subject"] for finding in findings]
    assert "uncertain" not in [finding["code"] for finding in findings]
    word, causes = cluster.explain("shop/cart-1", DB)
    assert (word, causes["network-policy"]) == ("no", (
        "a network policy stops the request: no policy allows this ingress to the pod shop/db-3, which is selected by "
        "NetworkPolicy shop/db-from-api. The policy saw the destination 10.244.3.10:5432/tcp and the source address "
        "10.244.1.20"))


@pytest.mark.parametrize("state", ["healthy", "healthy-nftables"])
def test_a_rule_that_denies_and_a_host_endpoint_are_named(recorded, state):
    cluster = recorded(state)
    assert "GlobalNetworkPolicy no-mail-from-tools denies egress from the pod default/tool-1" in cluster.explain(
        "default/tool-1", "198.51.100.10:25")[1]["network-policy"]
    assert "host endpoint eth0 (HostEndpoint node3-eth0), which is selected by GlobalNetworkPolicy node-firewall" in (
        cluster.explain("192.0.2.50", "192.0.2.13:8080")[1]["network-policy"])


@pytest.mark.parametrize(("comment", "title"), [
    ("Policy shop/knp.default.db-from-api", "NetworkPolicy shop/db-from-api"),
    ("Policy shop/default.db", "Calico NetworkPolicy shop/db"),
    ("Policy security.db", "GlobalNetworkPolicy security.db"),
    ("NetworkPolicy shop/db", "Calico NetworkPolicy shop/db")])
def test_the_comments_of_other_versions_and_kinds_are_read(recorded, comment, title):
    cluster = recorded("healthy")
    cluster.replace("node3.iptables-save", "KubernetesNetworkPolicy shop/db-from-api", comment)
    assert f"selected by {title}. " in cluster.explain("shop/cart-1", DB)[1]["network-policy"]


def test_all_policies_that_select_the_pod_are_named_also_in_a_group(recorded):
    cluster = recorded("o05-global-default-deny")
    cluster.replace("node3.iptables-save", ":cali-FORWARD ", ":cali-gi-a - [0:0]\n:cali-FORWARD ")
    cluster.replace("node3.iptables-save", r"(?m)^(-A cali-tw-.* -j )(cali-pi-gnp/default-deny)$",
                    r"\1cali-gi-a\n-A cali-gi-a -j \2")
    assert "selected by NetworkPolicy shop/db-from-api, GlobalNetworkPolicy default-deny. " in cluster.explain(
        "default/tool-1", DB)[1]["network-policy"]


@pytest.mark.slow
def test_the_source_that_a_policy_saw_is_explained(recorded):
    cluster = recorded("o03-pod-cidr-but-masqueraded")
    assert "shop/api-from-pods. The policy saw the destination 10.244.2.11:8080/tcp (translated from " \
           "192.0.2.12:30081/tcp) and the source address 192.0.2.11, because node1 has masqueraded the pod " \
           "shop/cart-1" in cluster.explain("shop/cart-1", "192.0.2.12:30081")[1]["network-policy"]
    assert "192.0.2.50, because kube-proxy masquerades only after the policy" in cluster.explain(
        "192.0.2.50", "192.0.2.12:30081")[1]["network-policy"]
    assert [finding["subject"] for finding in cluster.denials("node2") if "masquerades" in finding["evidence"]] == [
        ["NetworkPolicy shop/api-from-pods (ingress)"]]


def test_a_node_connects_from_the_address_of_its_tunnel(recorded):
    finding = recorded("healthy").finding_of("network-policy", "node1", "10.244.3.10:5432")
    assert "source address 10.244.1.0, because node1 uses its address on vxlan.calico" in finding.evidence
    assert "Allow the source 10.244.1.0" in finding.fix


# --- tiers and host endpoints ---

@pytest.mark.slow
@pytest.mark.parametrize(("tier", "advice"), [
    ("kube-admin", "A NetworkPolicy cannot override the tier kube-admin"),
    ("security", "in ClusterNetworkPolicy no-cart-to-db, before the rule that denies it"),
    ("kube-baseline", "in an ingress rule of a NetworkPolicy")])
def test_the_advice_depends_on_the_tier(recorded, tier, advice):
    cluster = recorded("p04-admin-deny")
    cluster.replace("node3.iptables-save", "kube-admin", tier)
    finding = cluster.finding_of("network-policy", "shop/cart-1", DB)
    assert f": ClusterNetworkPolicy no-cart-to-db (tier {tier}) denies" in finding.evidence
    assert advice in finding.fix
    assert cluster.alarms("node3") == {}


@pytest.mark.slow
@pytest.mark.parametrize(("state", "file"), [("healthy", "node3.iptables-save"), ("healthy-nftables", "node3.nft.gz")])
def test_the_end_of_another_tier_needs_a_rule_in_that_tier(recorded, state, file):
    cluster = recorded(state)
    cluster.replace(file, "tier default", "tier security")
    assert "of the tier security, or add a Pass rule" in cluster.finding_of("network-policy", "shop/cart-1", DB).fix


@pytest.mark.slow
def test_a_host_policy_that_closes_the_dns_pods_is_broken(recorded):
    (finding,) = recorded("p01-host-policy-cuts-dns").alarms("node2").values()
    assert (finding["code"], finding["severity"]) == ("dns-down", "broken")
    assert "GlobalNetworkPolicy node-firewall (applyOnForward, host endpoint eth0)" in finding["evidence"]
    assert "A NetworkPolicy does not apply" in finding["fix"]


def test_an_untracked_policy_is_named(recorded):
    cluster = recorded("p02-do-not-track-hits-pods")
    (finding,) = cluster.alarms("node3").values()
    assert "GlobalNetworkPolicy fast-sql (doNotTrack, host endpoint eth0)" in finding["evidence"]
    assert cluster.explain("shop/api-2", DB)[1]["untracked"] == finding["evidence"]


@pytest.mark.slow
@pytest.mark.parametrize("suffix", ["sysctl", "ip-route.json"])
def test_without_routes_the_policy_of_another_pod_is_not_blamed(recorded, suffix):
    cluster = recorded("healthy")
    for path in cluster.folder.glob(f"*.{suffix}"):
        path.unlink()
    assert not {"dns-denied", "dns-down"} & {*cluster.explain("shop/db-3", DNS)[1], *cluster.alarms("node3")}


# --- the DNS ---

@pytest.mark.slow
@pytest.mark.parametrize("state", ["o01-egress-without-dns", "n01-egress-without-dns"])
def test_a_namespace_without_dns_is_a_warning_with_policy_and_pods(recorded, state):
    cluster = recorded(state)
    (finding,) = cluster.alarms("node1").values()
    assert (finding["code"], finding["severity"], finding["subject"]) == (
        "dns-denied", "warning", ["shop/cart-1", "shop/web-1"])
    assert "NetworkPolicy shop/default-deny-egress" in finding["evidence"]
    assert cluster.explain("shop/cart-1", DNS)[1]["dns-denied"] == finding["evidence"]


@pytest.mark.slow
def test_a_policy_that_closes_the_dns_pods_is_broken(recorded):
    cluster = recorded("o05-global-default-deny")
    finding = cluster.alarms("node2")["dns-down"]
    assert (finding["severity"], finding["evidence"].partition(" allows")[0]) == (
        "broken", "GlobalNetworkPolicy default-deny")
    assert cluster.explain("default/tool-1", DNS)[1]["dns-down"] == finding["evidence"]


@pytest.mark.slow
def test_dns_pods_that_accept_some_pods_are_not_down(recorded):
    cluster = recorded("o05-global-default-deny")
    cluster.replace("node2.iptables-save", r"(?m)^-A cali-pi-gnp/default-deny .*$",
                    r"\g<0> -s 10.244.2.30/32 -j MARK --set-xmark 0x10000/0x10000")
    assert list(cluster.alarms("node2")) == ["dns-denied"]


@pytest.mark.slow
def test_a_global_policy_that_keeps_all_pods_of_a_node_from_the_dns_is_broken(recorded):
    cluster = recorded("o05-global-default-deny")
    assert list(cluster.alarms("node1")) == ["dns-denied"]
    cluster.replace("node1.iptables-save", r"(?m)^-A cali-fw-.* -j cali-po-_.*\n", "")
    assert cluster.alarms("node1")["dns-down"]["subject"] == ["default/tool-1", "shop/cart-1", "shop/web-1"]


def test_pods_need_not_reach_the_dns_pods_on_a_node_with_a_cache(recorded):
    cluster = recorded("o01-egress-without-dns")
    for suffix, more in (("ip-link.json", {}), ("ip-addresses.json", {"addr_info": []})):
        path = cluster.folder / f"node1.{suffix}"
        links = json.loads(path.read_text())
        path.write_text(json.dumps([*links, {"ifindex": 99, "ifname": "nodelocaldns", "flags": [], **more}]))
    assert cluster.alarms("node1") == {}


@pytest.mark.slow
def test_pods_with_the_same_policies_are_traced_to_the_dns_once(recorded, monkeypatch):
    cluster, traces, connect = recorded("healthy"), [], dns_policies.connect
    cluster.replace("node1.iptables-save", r"(?m)^-A cali-fw-.*(?: -j cali-po-_|End of tier).*\n", "")
    monkeypatch.setattr(dns_policies, "connect", lambda *arguments: traces.append(1) or connect(*arguments))
    assert cluster.alarms("node1") == {}
    # Three pods in two namespaces.
    assert len(traces) == 2


# --- what no policy denies ---

@pytest.mark.slow
@pytest.mark.parametrize(("state", "code", "words"), [
    ("o06-felix-frozen-new-pod", "pod-not-programmed", "Felix has not programmed"),
    ("o18-other-backend-old-chains", "old-calico-chains", "old chains of Calico in the iptables backend nft")])
def test_a_pod_without_chains_is_not_blamed_on_a_policy(recorded, state, code, words):
    cluster = recorded(state)
    findings = {finding["code"]: finding for finding in cluster.findings("node1")}
    assert (findings[code]["severity"], findings[code]["subject"][0]) == ("broken", "shop/api-1")
    assert words in findings[code]["evidence"]
    assert "network-policy" not in findings
    for source, destination in (("shop/api-1", "10.96.0.80:80"), ("default/tool-2", "10.244.1.11:8080")):
        word, causes = cluster.explain(source, destination)
        assert (word, words in causes[code], "network-policy" in causes) == ("no", True, False)


@pytest.mark.slow
@pytest.mark.parametrize("change", ["young", "newer than the list", "terminating", "same name"])
def test_felix_gets_time_for_a_pod_that_starts_or_ends(recorded, change):
    cluster = recorded("o06-felix-frozen-new-pod")
    pod = cluster.item("Pod", "api-1")
    if change == "young":
        cluster.items.append({"kind": "EmptyKind", "metadata": {
            "name": "Pod", "creationTimestamp": pod["metadata"]["creationTimestamp"]}})
    elif change == "terminating":
        pod["metadata"]["deletionTimestamp"] = pod["metadata"]["creationTimestamp"]
    elif change == "same name":
        pod["status"].update(podIP="10.244.1.12", podIPs=[{"ip": "10.244.1.12"}])
    else:
        cluster.items.remove(pod)
    assert "pod-not-programmed" not in cluster.alarms("node1")


@pytest.mark.slow
def test_a_pod_that_cannot_start_without_its_network_is_found(recorded):
    cluster = recorded("o06-felix-frozen-new-pod")
    cluster.item("Pod", "api-1")["status"]["phase"] = "Pending"
    assert "pod-not-programmed" in cluster.alarms("node1")


@pytest.mark.slow
def test_without_pods_a_ready_endpoint_shows_that_felix_is_late(recorded):
    cluster = recorded("o06-felix-frozen-new-pod")
    cluster.items = [item for item in cluster.items if item["kind"] != "Pod"]
    assert cluster.alarms("node1")["pod-not-programmed"]["subject"] == ["10.244.1.11", "shop/api:http"]


@pytest.mark.slow
@pytest.mark.parametrize(("state", "file", "pattern"), [
    ("healthy", "node3.ipset-save", f"add {API_SET} .*\n"),
    ("healthy-nftables", "node3.nft.gz", r"\t\telements = \{ 10.244.2.11 \}\n")])
def test_a_set_that_lacks_a_selected_pod_is_not_blamed_on_the_policy(recorded, state, file, pattern):
    cluster = recorded(state)
    cluster.replace(file, pattern, "")
    finding = cluster.alarms("node3")["set-lacks-pod"]
    assert (finding["severity"], finding["subject"]) == ("broken", ["10.244.2.11", "shop/api:http"])
    assert "NetworkPolicy shop/db-from-api" in finding["evidence"]
    assert "allows the pod shop/api-2 at 10.244.2.11" in cluster.explain("shop/api-2", DB)[1]["set-lacks-pod"]
    # The policy allows neither this pod nor this port.
    for source, destination in (("shop/cart-1", DB), ("shop/api-2", "10.244.3.10:22")):
        assert {"network-policy", "set-lacks-pod"} & set(cluster.explain(source, destination)[1]) == {"network-policy"}


@pytest.mark.slow
def test_a_set_that_lacks_a_local_pod_is_found(recorded):
    cluster = recorded("o01-egress-without-dns")
    cluster.replace("node1.ipset-save", "add cali40s:.* 10.244.1.20\n", "")
    assert cluster.alarms("node1")["set-lacks-pod"]["subject"] == ["shop/cart-1 at 10.244.1.20"]
    assert "set-lacks-pod" in cluster.explain("shop/web-1", "10.244.1.20:8080")[1]


@pytest.mark.slow
def test_a_set_without_the_dns_pod_is_not_blamed_on_the_policy(recorded):
    cluster = recorded("o01-egress-without-dns")
    cluster.item("NetworkPolicy", "default-deny-egress")["spec"]["egress"] = [{"to": [{
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "kube-system"}},
        "podSelector": {"matchLabels": {"k8s-app": "kube-dns"}}}]}]
    for file in ("node1.ipset-save", "node1.iptables-save"):
        cluster.replace(file, "c3H4Xqd6lmdLKxkqMKmtOl_", "TwSPtm330ezw8L_TsjzvdD8")
    assert list(cluster.alarms("node1")) == ["set-lacks-pod"]
    assert {"set-lacks-pod", "dns-denied", "network-policy"} & set(cluster.explain("shop/cart-1", DNS)[1]) == {
        "set-lacks-pod"}


def test_a_policy_that_has_changed_since_it_was_read_raises_no_alarm(recorded):
    cluster = recorded("healthy")
    cluster.item("NetworkPolicy", "db-from-api")["spec"]["ingress"][0]["from"][0]["podSelector"] = {}
    assert cluster.alarms("node3") == {}


def test_selectors_have_the_names_of_their_sets_and_select_only_by_known_labels():
    (dns,) = peers_of(Policy("NetworkPolicy", "shop", "a", {}, {"egress": [{"to": [{"ipBlock": {}}, {
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "kube-system"}},
        "podSelector": {"matchLabels": {"k8s-app": "kube-dns"}}}]}]}))
    assert dns.set_id == "TwSPtm330ezw8L_TsjzvdD8"
    assert dns.selects(labels_of("kube-system", {"k8s-app": "kube-dns"}, {}), False)
    assert not dns.selects(labels_of("shop", {"k8s-app": "kube-dns"}, {}), True)
    (negated,) = peers_of(Policy("NetworkPolicy", "shop", "a", {}, {"ingress": [{"from": [{"podSelector": {
        "matchExpressions": [{"key": "tier", "operator": "NotIn", "values": ["test"]}]}}]}]}))
    assert [negated.selects(labels_of("shop", {}, {}), is_complete) for is_complete in (True, False)] == [True, False]
    (of_calico,) = peers_of(Policy("Calico NetworkPolicy", "shop", "a", {}, {"ingress": [
        {"action": action, "source": {"selector": "projectcalico.org/orchestrator == 'k8s' && app=='api'"}}
        for action in ("Allow", "Deny")]}))
    assert API_SET.endswith(of_calico.set_id)


@pytest.mark.slow
@pytest.mark.parametrize(("network", "subject", "destination"), [
    ("192.0.2.12/32", "node node2", "192.0.2.12:22"), ("198.51.100.0/24", "shop/payments:https", "10.96.0.90:443")])
def test_an_advertised_range_that_covers_real_hosts_is_broken(recorded, network, subject, destination):
    cluster = recorded("healthy")
    cluster.items.append({"apiVersion": "crd.projectcalico.org/v1", "kind": "BGPConfiguration",
                          "metadata": {"name": "default"}, "spec": {"serviceExternalIPs": [{"cidr": network}]}})
    cluster.replace("node1.iptables-save", r"(?m)^-A cali-FORWARD .* -j cali-cidr-block$",
                    rf"\g<0>\n-A cali-cidr-block -d 10.96.0.0/12 -j DROP\n-A cali-cidr-block -d {network} -j DROP")
    (finding,) = cluster.alarms("node1").values()
    assert (finding["code"], finding["subject"]) == ("advertised-range", [subject])
    assert network in finding["evidence"]
    assert cluster.explain("shop/cart-1", destination)[1]["advertised-range"] == finding["evidence"]


@pytest.mark.slow
def test_ranges_of_services_alone_raise_no_alarm(recorded):
    cluster = recorded("healthy")
    cluster.replace("node1.iptables-save", r"(?m)^-A cali-FORWARD .* -j cali-cidr-block$",
                    r"\g<0>\n-A cali-cidr-block -d 10.96.0.0/12 -j DROP\n-A cali-cidr-block -d 192.0.2.240/28 -j DROP")
    assert cluster.alarms("node1") == {}
    assert cluster.explain("shop/cart-1", "10.96.0.81:80")[0] == "yes"
    word, causes = cluster.explain("shop/cart-1", "10.96.7.7:53")
    assert (word, {"network-policy", "advertised-range"} & set(causes)) == ("no", set())


@pytest.mark.slow
def test_a_service_loop_is_noted(recorded):
    cluster = recorded("o22-service-loop")
    (finding,) = [finding for finding in cluster.findings("node1") if finding["code"] == "service-loop"]
    assert (finding["severity"], "10.96.0.0/12" in finding["evidence"]) == ("note", True)
    assert cluster.explain("198.51.100.10", "10.96.7.7:53/udp")[1]["service-loop"] == finding["evidence"]


@pytest.mark.slow
def test_a_range_with_host_bits_explains_the_missing_blocks(recorded):
    cluster = recorded("o22-service-loop")
    del cluster.item("FelixConfiguration", "default")["spec"]["serviceLoopPrevention"]
    cluster.item("BGPConfiguration", "default")["spec"]["serviceLoadBalancerIPs"] = [{"cidr": "203.0.113.130/26"}]
    finding, of_module = [finding for finding in audit_files(cluster.items, cluster.folder / "node1")
                          if finding["severity"] != "note"]
    assert finding["code"] == "bgp-configuration-ignored" and "Felix ignores" in of_module["evidence"]
    assert re.search("'203.0.113.130/26' has host bits.* Felix ignores the whole .*10.96.0.0/12", finding["evidence"])
    assert cluster.explain("198.51.100.10", "10.96.7.7:53/udp")[1][finding["code"]] == finding["evidence"]


@pytest.mark.slow
def test_a_floating_ip_without_its_rule_is_not_delivered(recorded):
    cluster = recorded("o21-floating-ip-rule-deleted")
    findings = {finding["code"]: finding["subject"] for finding in audit_files(
        cluster.items, cluster.folder / "node1", ["floating_ip"])}
    assert (findings["missing"], findings["not-delivered"]) == (["cali-fip-dnat"], ["floating IP 203.0.113.7"])
    word, causes = cluster.explain("198.51.100.10", "203.0.113.7:8080")
    assert (word, "floating IP" in causes["not-delivered"]) == ("no", True)
