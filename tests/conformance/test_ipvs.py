# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Recordings of kube-proxy in IPVS mode audit as ok without options, and each single damage is named."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.audit.changes import WATCH, LogEntry, key_of
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.listing import RESOURCES
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import audit_node
from ansible_collections.metal.nodenet.plugins.module_utils.commands.packet_trace import trace_packet
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.kubeconfig import KubeContext
from conformance.cases import Case, ipvs_recordings
from fuzz.budget import sample
from support.drivers.audits import (
    alarms,
    audit_request,
    audit_saved,
    changes_between,
    late_changes_explain,
    with_changes,
)
from support.drivers.role import drive
from support.fakes.cluster_api import TOKEN, tls_api_server
from support.generators.saved_forms import pack_files
from support.samples.builders import endpoint_slice, service
from support.samples.gates import proxy_config

WEB = "default/web:p80"


class Saved:
    """A copy of a recording."""

    def __init__(self, folder, name, version="1.34"):
        source = Path(__file__).with_name("ipvs") / name
        self.path, self.items = folder / "node1", Case(name, (source,)).objects()
        for item in (one for one in self.items if one["kind"] == "Node"):
            item["status"]["nodeInfo"] = {"kubeletVersion": f"v{version}.3"}
        for path in source.glob(f"{version}.*"):
            self.file(path.suffix[1:]).write_text(path.read_text())

    def file(self, suffix="ipvsadm-save"):
        return self.path.with_suffix(f".{suffix}")

    def edit(self, pattern, new, suffix="ipvsadm-save"):
        text, count = re.subn(pattern, new, self.file(suffix).read_text())
        assert count, pattern
        self.file(suffix).write_text(text)

    def audit(self):
        return audit_saved(self.items, self.path)

    def trace(self, destination, port=80, source="10.244.1.9"):
        return trace_packet({"saves": str(self.path), "destination": destination, "destination_port": port,
                             "source": source, "in_interface": "eth0"})["summary"]


@pytest.mark.parametrize(("name", "version"), [(case.name, version) for case, version in ipvs_recordings()])
def test_a_recording_is_ok(tmp_path, name, version):
    saved = Saved(tmp_path, name, version)
    result = saved.audit()
    assert alarms(result) == {}, result.get("diff")
    assert result["detected"]["mode"]["value"] == "ipvs"
    saved.file("ip-addr").unlink()
    assert alarms(saved.audit()) == {}


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("name", ["s08-load-balancer-ranges", "options"])
@pytest.mark.parametrize(("suffix", "pattern"), [("ipvsadm-save", "^-a "), ("ipset-save", "^add "),
                                                 ("ip-addr", "kube-ipvs0"), ("iptables-save", "^-A ")])
def test_each_missing_line_is_named(tmp_path, name, suffix, pattern):
    saved = Saved(tmp_path, name)
    text = saved.file(suffix).read_text()
    lines = [one for one in text.splitlines(True) if re.search(pattern, one)]
    assert lines
    for line in sample(lines, 8):
        saved.file(suffix).write_text(text.replace(line, ""))
        found = alarms(saved.audit())
        names = found.get("stale") or found.get("missing")
        assert names, (line, found)
        # Rules without a set concern all services.
        if suffix != "iptables-save" or re.search("Kubernetes (?!health)|-m ipvs", line):
            assert all(one.startswith("default/") for one in names), (line, found)


@pytest.mark.parametrize(("pattern", "new", "expected"), [
    (r".* 10.96.0.10:80 .*\n", "", {"missing": [WEB]}),
    (r".*:30080 .*\n", "", {"missing": [WEB]}),
    (r"(:80 -r 10.244.1.5:8080 -m -w) 1", r"\1 5", {"changed": [WEB]}),
    (r"(:80 -r 10.244.1.5:8080 -m -w) 1", r"\1 0", {"changed": [WEB]}),
    (r"(:80 -r 10.244.1.5:8080) -m", r"\1 -g", {"changed": [WEB]}),
    (":80 -s rr", ":80 -s lc", {"changed": [WEB]}),
    (":80 -s rr -p 10800", ":80 -s rr", {"changed": [WEB]}),
    ("10.244.2.5", "10.244.2.99", {"stale": [WEB]}),
    (r"\Z", "-a -t 10.96.0.10:80 -r 10.244.9.9:8080 -m -w 0\n", {}),
    (r"\Z", "-A -t 10.96.9.9:80 -s rr\n", {"left-over": ["10.96.9.9:80/tcp"]}),
    (r"\Z", "-A -u 10.96.0.10:80 -s rr\n", {"left-over": ["10.96.0.10:80/udp"]}),
])
def test_damaged_servers(tmp_path, pattern, new, expected):
    saved = Saved(tmp_path, "s09-affinity")
    saved.edit(pattern, new)
    assert alarms(saved.audit()) == expected


@pytest.mark.parametrize("name", sorted({case.name for case, version in ipvs_recordings() if version == "1.34"}))
def test_a_whole_service_that_comes_or_goes_is_another_state_of_the_cluster(tmp_path, name):
    saved = Saved(tmp_path, name)
    new = [service("added", clusterIP="10.96.77.7"), endpoint_slice("10.244.2.77", name="added", service_name="added")]
    assert alarms(audit_saved([*saved.items, *new], saved.path)).keys() == {"stale"}
    first = next((item for item in saved.items if item["kind"] == "Service"), None)
    others = [item for item in saved.items if item is not first]
    assert alarms(audit_saved([*others, *new], saved.path)).keys() == {"stale"}


def test_the_configuration_tells_excluded_networks_and_sysctls(tmp_path):
    saved = Saved(tmp_path, "s01-cluster-ip")
    saved.edit(r"\Z", "-A -t 198.51.100.1:6443 -s wlc\n")
    saved.items.append({"kind": "ConfigMap", "metadata": {"name": "kube-proxy", "namespace": "kube-system"}, "data": {
        "config.conf": json.dumps({"mode": "ipvs", "ipvs": {"excludeCIDRs": ["0.0.0.0/0"], "strictARP": True}})}})
    assert alarms(saved.audit()) == {}
    saved.file("sysctl").write_text("net.ipv4.conf.all.arp_ignore = 0\nnet.ipv4.vs.conntrack = 0\n")
    assert alarms(saved.audit()) == {"changed": ["net.ipv4.conf.all.arp_ignore", "net.ipv4.vs.conntrack"]}
    saved.file().unlink()
    assert "node1.ipvsadm-save" in alarms(saved.audit())["not-compared"]


def test_a_sync_in_progress_is_no_drift_but_an_older_state_is(tmp_path):
    saved = Saved(tmp_path, "s03-node-port")
    [old] = [one for one in saved.items if one["kind"] == "EndpointSlice"]
    changes = [LogEntry(at, "EndpointSlice", WATCH, key_of(old),
                        json.loads(json.dumps(old).replace("10.244.2.5", f"10.244.2.{at}"))) for at in (10, 20)]
    saved.edit(":80 -r 10.244.2.5", ":80 -r 10.244.2.10")
    request = audit_request(saved.items, saves=str(saved.path))
    recent, older = (audit_node(with_changes(request, changes, start))["modules"]["kube_nat_chains"]
                     for start in (5, 15))
    assert recent["diff"] == []
    assert older["differences"]["stale"]["names"] == [WEB]


def test_late_changes_explain_a_sync_in_progress_but_no_missing_server(tmp_path):
    saved = Saved(tmp_path, "s03-node-port")
    moved, other = (json.loads(json.dumps(saved.items).replace("10.244.2.5", f"10.244.2.{at}")) for at in (10, 20))

    def explained(*states):
        response = audit_node(with_changes(audit_request(states[0], saves=str(saved.path)), []))
        assert not response["alarms"]
        return late_changes_explain(response, changes_between(*states))

    # The cluster IP has the new endpoint, and its old one is draining. The node port still has the old one.
    saved.edit(r"(.*:80 -r 10.244.2.)5(.*) -w 1", r"\g<1>10\2 -w 1\n\g<1>5\2 -w 0")
    assert explained(saved.items, moved)
    assert not explained(saved.items, other)
    saved.edit(r".*:80 -r 10.244.1.5.*\n", "")
    assert not explained(saved.items, moved)


@pytest.mark.seeded(cases=7)
@pytest.mark.slow
@pytest.mark.parametrize(("name", "version"), [(case.name, version) for case, version in ipvs_recordings()])
def test_late_changes_explain_the_endpoints_of_a_recording(tmp_path, name, version):
    saved = Saved(tmp_path, name, version)
    before = [{**item, "endpoints": [*item["endpoints"], {"addresses": ["10.244.9.9"]}]}
              if item.get("addressType") == "IPv4" and item.get("endpoints") else item for item in saved.items]
    response = audit_node(with_changes(audit_request(before, saves=str(saved.path)), []))
    assert not response["differs"] or late_changes_explain(response, changes_between(before, saved.items))


def test_traces_and_the_diagnosis_follow_ipvs(tmp_path):
    saved = Saved(tmp_path, "s03-node-port")
    assert saved.trace("10.96.0.10") == [f"50 %: translated to 10.244.{n}.5:8080, source address kept" for n in "12"]
    assert all("masqueraded" in one for one in saved.trace("192.0.2.11", 30080, "192.0.2.50"))
    assert saved.trace("10.96.0.10", 81) == ["100 %: rejected"]
    saved.edit("-s rr", "-s lc")
    assert all(one.startswith("depends on the scheduler lc") for one in saved.trace("10.96.0.10"))
    saved.edit(r"\*filter\n:INPUT ACCEPT", "*filter\n:INPUT DROP", "iptables-save")
    assert alarms(saved.audit()) == {"blocked": [WEB]}


@pytest.mark.slow
def test_the_playbooks_with_an_inventory_of_kubespray(tmp_path):
    saved = Saved(tmp_path, "s14-hints")
    (tmp_path / "inventory.yml").write_text(json.dumps({"all": {
        "hosts": {"bastion": {}}, "vars": {"node_labels": {"rack": "a"}, "node_taints": [], "node_pod_cidr": ""},
        "children": {"kube_node": {"hosts": {"worker": {"kube_override_hostname": "node1"}}},
                     "etcd": {"hosts": {"worker": {}, "etcd1": {}}}}}}))
    lists = {RESOURCES[kind].paths[0]: ("discovery.k8s.io/v1" if "Slice" in kind else "v1", kind,
                                        [one for one in saved.items if one["kind"] == kind])
             for kind in ("Node", "Service", "EndpointSlice", "ConfigMap")}
    with tls_api_server(lists) as server:
        pack_files(tmp_path, {"artifacts/admin.conf": json.dumps(
            KubeContext("", "", server.cluster, "", {"token": TOKEN}).options()["kubeconfig"])})
        run = drive(tmp_path, "metal.nodenet.verify", nodenet_saves=".").ok()
        assert "1 node: 1 ok" in run.text
        assert "Did you mean" not in run.text
        saved.edit("-w 1", "-w 0")
        drive(tmp_path, "metal.nodenet.verify", nodenet_saves=".").failed(f"changed: {WEB}")
    assert "-w 0" in (tmp_path / ".nodenet/verify.html").read_text()
    drive(tmp_path, "metal.nodenet.explain", nodenet_saves=".", nodenet_cluster_objects=saved.items,
          source="10.244.1.9", destination="default/web").failed("Answer: No", "table ipvs", "no real server")


@pytest.mark.slow
def test_external_ips_are_not_expected_with_their_gate_off(tmp_path):
    saved = Saved(tmp_path, "r000")
    saved.items.append(proxy_config(mode="ipvs", featureGates={"AllowServiceExternalIPs": False}))
    assert alarms(saved.audit()) == {"stale": ["198.51.100.1:9090/tcp", "198.51.100.4:1/udp"]}
    addresses = [address for item in saved.items for address in item.get("spec", {}).get("externalIPs", ())]
    for path in tmp_path.glob("node1.*"):
        lines = path.read_text().splitlines(True)
        path.write_text("".join(line for line in lines if not any(address in line for address in addresses)
                                and not re.match("-A KUBE-SERVICES .*-EXTERNAL-IP", line)))
    assert alarms(saved.audit()) == {}
