# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Recordings with invented additions: a note for a version newer than any recorded one, and otherwise drift."""

from __future__ import annotations

import gzip
import json
import re

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_files import SavedState
from ansible_collections.metal.nodenet.plugins.modules import calico_masq
from conformance.cases import all_cases
from conformance.test_ipvs import Saved
from support.drivers.audits import alarms, audit_saved
from support.drivers.calico_audits import CALICO_MODULES, audit_files
from support.drivers.explain import explain
from support.fakes.programs import kube_proxy
from support.harness.debian_tools import nft_of_image
from support.harness.node import node
from support.samples.builders import service
from support.samples.calico_clusters import assemble

DRIFT = {"missing", "changed", "left-over", "stale"}
CASE = next(case for case in all_cases() if case.name == "s11-dual-stack")
#: For each mode: its newest recorded version, and suffix, pattern and replacement of each edit.
ADDITIONS = {
    "iptables": ("1.38", [
        ("iptables-save", r"(?m)^:KUBE-POSTROUTING .*\n", r"\g<0>:KUBE-NEW - [0:0]\n"),
        ("iptables-save", r"(?m)^-A KUBE-SERVICES .*-j KUBE-NODEPORTS\n", r"\g<0>-A KUBE-SERVICES -j KUBE-NEW\n"),
        ("iptables-save", r"(?m)^-A (KUBE-SVC-\w+) ", r"-A \1 -p tcp -m tcp --dport 9 -j KUBE-NEW\n\g<0>"),
        ("iptables-save", r"(?m)^-A FORWARD ", r"-A FORWARD -i new0 -j KUBE-NODEPORTS\n\g<0>")]),
    "nftables": ("1.37", [
        ("nft", r"\tchain services \{\n", "\tset new-ips {\n\t\ttype ipv4_addr\n\t}\n\n\tchain new-check {\n"
         "\t\tip saddr @new-ips drop\n\t}\n\n\\g<0>\t\tcounter packets 7 bytes 420 jump new-check\n"),
        ("nft", r"\tchain service-\S+ \{\n", "\\g<0>\t\ttcp dport 9 drop\n")]),
    "ipvs": ("1.34", [
        ("ipset-save", r"(?m)^create ", r"create KUBE-NEW-IPS hash:ip family inet hashsize 1024 maxelem 9\n\g<0>"),
        ("iptables-save", r"(?m)^-A KUBE-IPVS-FILTER ",
         r"-A KUBE-IPVS-OUT-FILTER -p tcp -m tcp --dport 9 -j DROP\n"
         r"-A KUBE-IPVS-FILTER -m set --match-set KUBE-NEW-IPS src -j DROP\n\g<0>")]),
}
NAMED = {"iptables": ["chain KUBE-NEW", "a rule in KUBE-SERVICES", "a rule in KUBE-SVC-", "a rule in FORWARD"],
         "nftables": ["chain new-check", "set new-ips", "a rule in services", "a rule in service-"],
         "ipvs": ["set KUBE-NEW-IPS", "a rule in KUBE-IPVS-FILTER", "a rule in KUBE-IPVS-OUT-FILTER"]}
MODES = pytest.mark.parametrize("mode", list(ADDITIONS))


@pytest.fixture
def nft_node():
    with node("nft") as created:
        created.add_interface("eth0", CASE.config["interfaces"]["eth0"])
        yield created


def edit(path, pattern, replacement):
    unpack, pack = (gzip.decompress, gzip.compress) if path.suffix == ".gz" else (bytes, bytes)
    text, count = re.subn(pattern, replacement, unpack(path.read_bytes()).decode(), count=1)
    assert count, pattern
    path.write_bytes(pack(text.encode()))


def saved_node(folder, mode, version, with_additions=True):
    """Save the recording of a mode as node1, and return the objects of its cluster."""
    items = Saved(folder, CASE.name).items if mode == "ipvs" else CASE.objects()
    if mode == "iptables":
        (folder / "node1.iptables-save").write_text(CASE.dump("1.38", "ipv4").read_text())
        (folder / "node1.ip6tables-save").write_text(CASE.dump("1.38", "ipv6").read_text())
    elif mode == "nftables":
        (folder / "node1.nft").write_text("".join(CASE.nft_table(family).read_text() for family in ("ipv4", "ipv6")))
    for suffix, pattern, replacement in ADDITIONS[mode][1] if with_additions else ():
        edit(folder / f"node1.{suffix}", pattern, replacement)
    for item in (item for item in items if item["kind"] == "Node"):
        item["status"]["nodeInfo"] = {"kubeletVersion": f"v{version}.1"}
    return items


def evidence(findings, code):
    return " ".join(finding["evidence"] for finding in findings if finding["code"] == code)


def drift(result):
    return {code: subjects for code, subjects in alarms(result).items() if code in DRIFT}


@pytest.mark.slow
@MODES
def test_a_newer_version_has_only_a_note(tmp_path, mode):
    findings = audit_saved(saved_node(tmp_path, mode, "1.39", False), tmp_path / "node1")["findings"]
    assert not [finding for finding in findings if finding["severity"] != "note" and "1.39" in finding["evidence"]]
    assert alarms({"findings": findings}) == {}
    assert "kube-proxy 1.39" in evidence(findings, "not-recorded")
    assert not evidence(findings, "unknown-additions")


@pytest.mark.parametrize(("mode", "version"), [
    ("iptables", "1.39"), ("nftables", "1.38"), ("nftables", "1.40"), ("ipvs", "1.35"), ("ipvs", "1.39")])
def test_its_additions_are_named_and_no_drift(tmp_path, mode, version):
    result = audit_saved(saved_node(tmp_path, mode, version), tmp_path / "node1")
    assert (alarms(result), result["changed"]) == ({}, False)
    assert [name for name in NAMED[mode] if name not in evidence(result["findings"], "unknown-additions")] == []


@pytest.mark.slow
@MODES
def test_a_recorded_version_with_these_additions_differs(tmp_path, mode):
    result = audit_saved(saved_node(tmp_path, mode, ADDITIONS[mode][0]), tmp_path / "node1")
    assert drift(result)
    assert not evidence(result["findings"], "not-recorded")


@pytest.mark.slow
@MODES
def test_the_rules_of_a_deleted_service_are_still_found(tmp_path, mode):
    items = saved_node(tmp_path, mode, "1.39")
    name = [item for item in items if item["kind"] == "Service"][-1]["metadata"]["name"]
    remaining = [item for item in items if (item["kind"], item["metadata"]["name"]) != ("Service", name)]
    assert drift(audit_saved([*remaining, service("other", clusterIP="None")], tmp_path / "node1"))


@pytest.mark.parametrize(("mode", "suffix", "pattern", "replacement"), [
    ("iptables", "iptables-save", r"-A KUBE-POSTROUTING .*MASQUERADE.*\n", ""),
    ("iptables", "iptables-save", r"(--to-destination \S+):\d+", r"\1:1"),
    ("iptables", "iptables-save", r"-A KUBE-MARK-MASQ .*\n", r"\g<0>\g<0>"),
    ("iptables", "iptables-save", r"-A PREROUTING ", r"\g<0>-i eth9 "),
    ("nftables", "nft", r"\t\tjump masquerading\n", ""),
    ("nftables", "nft", r"\t\tjump masquerading\n", "\t\tip saddr 192.0.2.1 jump masquerading\n"),
    ("nftables", "nft", r"\tchain services ", "\tchain service-AAAAAAAA-a/b/tcp/c {\n\t\tdrop\n\t}\n\n\\g<0>"),
    ("ipvs", "iptables-save", r"-A KUBE-IPVS-FILTER .*REJECT.*\n", ""),
    ("ipvs", "ipvsadm-save", r"(?m)^-a .*\n", "")])
def test_damage_is_still_found(tmp_path, mode, suffix, pattern, replacement):
    items = saved_node(tmp_path, mode, "1.39")
    edit(tmp_path / f"node1.{suffix}", pattern, replacement)
    assert drift(audit_saved(items, tmp_path / "node1"))


@pytest.mark.slow
@pytest.mark.parametrize(("mode", "suffix", "pattern", "replacement"), [
    ("iptables", "iptables-save", r"(?m)^-A KUBE-FIREWALL ", r"-A KUBE-FIREWALL -p tcp -j DROP\n\g<0>"),
    ("nftables", "nft", r"ip saddr @new-ips drop", "meta l4proto tcp drop"),
    ("ipvs", "iptables-save", r"-m set --match-set KUBE-NEW-IPS src", "-p tcp")])
def test_explain_follows_an_addition_that_drops(tmp_path, mode, suffix, pattern, replacement):
    items = saved_node(tmp_path, mode, "1.39")
    # Then the paths end on the only node that was recorded.
    for endpoint in (endpoint for item in items for endpoint in item.get("endpoints", ())):
        endpoint["nodeName"] = "node1"

    def answer():
        return explain(items, lambda name: SavedState(str(tmp_path / name)), "node1", "default/web", "10.96.0.10")

    before = answer()
    edit(tmp_path / f"node1.{suffix}", pattern, replacement)
    # The recording has no routes.
    assert ([label for label, _text in before.details], answer().word) == (["Missing"], "no")


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
def test_only_a_takeover_removes_additions(nft_node, tmp_path, mode):
    items = saved_node(tmp_path, mode, "1.39")
    (tmp_path / "cluster.json").write_text(json.dumps({"kind": "List", "items": items}))
    options = {"cluster": str(tmp_path / "cluster.json"), "remote_src": True, "node_name": "node1"}
    if mode == "nftables":
        nft_node.exec(nft_of_image(), "-f", str(tmp_path / "node1.nft"))
    else:
        for family, suffix in (("ipv4", "iptables-save"), ("ipv6", "ip6tables-save")):
            # Not each kernel has nfacct.
            nft_node.load(family, re.sub(r"(?m)^.*localhost_nps.*\n|-m nfacct --nfacct-name +\S+ ", "",
                                         (tmp_path / f"node1.{suffix}").read_text()))

    def has_addition():
        return "dport 9 " in nft_node.exec("nft", "list", "ruleset")

    answers = {"/configz": json.dumps({"kubeproxy.config.k8s.io": {
        "mode": mode, "clusterCIDR": ",".join(CASE.config["cluster_cidrs"]),
        "featureGates": {"KubeProxyNFTablesLocalhostNodePorts": False}}}), "/proxyMode": mode}
    for version, differs in (("v1.39.0", False), ("v1.37.3", True)):
        metrics = f'kubernetes_build_info{{git_version="{version}"}} 1\n'
        with kube_proxy(nft_node, tmp_path, {**answers, "/metrics": metrics}):
            assert nft_node.module(check=True, **options)["changed"] == differs
    assert not nft_node.module(**options)["changed"]
    for change in ({"masquerade_bit": 20}, {"remember": True, "state_dir": str(tmp_path / "state")}):
        assert "set takeover: true to remove them" in nft_node.module(**options, **change)["msg"]
    assert has_addition()
    result = nft_node.module(**options, takeover=True)
    assert any("does not keep what kube-proxy 1.39 may have added" in warning for warning in result["warnings"])
    assert not has_addition()


# --- Felix ---

#: For each recorded cluster: the file of node1, the additions, and a stale rule of a known kind.
FELIX = {
    "healthy": ("node1.iptables-save", [
        (r"(?m)^-A cali-nat-outgoing ", r"-A cali-nat-outgoing -m mark --mark 0x1 -j RETURN\n\g<0>"),
        (r"(?m)^-A cali-POSTROUTING .*fip-snat", r"-A cali-POSTROUTING -o new0 -j RETURN\n\g<0>")],
        (r"(?m)^-A cali-nat-outgoing ", r"-A cali-fip-dnat -d 192.0.2.9/32 -j DNAT --to-destination 10.0.0.9\n\g<0>")),
    "healthy-nftables": ("node1.nft.gz", [
        (r"chain nat-cali-nat-outgoing \{\n", "\\g<0>\t\tmeta mark 0x00000001 counter packets 1 bytes 60 return\n"),
        (r"chain nat-cali-POSTROUTING \{\n", '\\g<0>\t\toifname "new0" counter packets 1 bytes 60 return\n')],
        (r"chain nat-cali-fip-dnat \{\n", "\\g<0>\t\tip daddr 192.0.2.9 counter packets 0 bytes 0 dnat to 10.0.0.9\n")),
}


def felix_findings(items, folder, version):
    for item in (item for item in items if item["kind"] == "ClusterInformation"):
        item["spec"]["calicoVersion"] = version
    # The recorded kube-proxy has left route_localnet on when it switched to nftables.
    return [finding for finding in audit_files(items, folder / "node1", CALICO_MODULES)
            if finding["code"] != "open-loopback"]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("state", list(FELIX))
def test_a_newer_felix(tmp_path, state):
    items, (name, additions, stale) = assemble(state, tmp_path), FELIX[state]
    assert [finding["code"] for finding in felix_findings(items, tmp_path, "v3.34.0")] == ["not-recorded"]
    for addition in additions:
        edit(tmp_path / name, *addition)
    findings = felix_findings(items, tmp_path, "v3.34.0")
    assert {finding["severity"] for finding in findings} == {"note"}
    for chain in ("cali-nat-outgoing", "cali-POSTROUTING"):
        assert f"{chain} (" in evidence(findings, "unknown-additions")
    assert DRIFT & {finding["code"] for finding in felix_findings(items, tmp_path, "v3.32.1")}
    edit(tmp_path / name, *stale)
    edit(tmp_path / name, r"(?im)^.*cali40masq-ipam-pools.*masquerade.*\n", "")
    assert {finding["module"] for finding in felix_findings(items, tmp_path, "v3.34.0")
            if finding["code"] in DRIFT} == {"calico_masq", "floating_ip"}


@pytest.mark.slow
@pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
def test_a_calico_module_keeps_the_additions_of_a_newer_felix(nft_node, tmp_path, dataplane):
    (tmp_path / "cluster.json").write_text(json.dumps({"kind": "List", "items": [
        {"apiVersion": "crd.projectcalico.org/v1", "kind": kind, "metadata": {"name": "default"}, "spec": spec}
        for kind, spec in (("ClusterInformation", {"calicoVersion": "v3.34.0"}),
                           ("IPPool", {"cidr": "10.244.0.0/16", "natOutgoing": True}))]}))
    options = {"module": calico_masq, "cluster": str(tmp_path / "cluster.json"), "remote_src": True,
               "dataplane": dataplane}
    assert nft_node.module(**options)["changed"]
    if dataplane == "nftables":
        nft_node.exec("nft", "insert rule ip calico nat-cali-nat-outgoing tcp dport 9 counter return")
    else:
        nft_node.iptables("-t", "nat", "-I", "cali-nat-outgoing", "-p", "tcp", "--dport", "9", "-j", "RETURN")
    assert not nft_node.module(**options)["changed"]
    options["nat_port_range"] = "2000:3000"
    assert "set takeover: true to remove them" in nft_node.module(**options)["msg"]
    assert "dport 9 " in nft_node.exec("nft", "list", "ruleset")
    assert nft_node.module(**options, takeover=True)["changed"]
    assert "dport 9 " not in nft_node.exec("nft", "list", "ruleset")
