# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The audit of Calico's nftables dataplane on the real kernel: live, in a changing cluster, saved and collected."""

from __future__ import annotations

import gzip
import json
import re

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.audit.audit import Read, audit
from ansible_collections.metal.nodenet.plugins.module_utils.audit.changes import Changes
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import (
    STATE_REQUEST,
    audit_node,
    pack,
    state_in,
    unpack,
)
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip, node_audit, service_loop_block
from support.drivers.audits import changes_between, with_changes
from support.drivers.calico_audits import CALICO_MODULES, findings_in, request_for
from support.fakes.programs import running
from support.harness.debian_tools import nft_of_image
from support.samples.calico_clusters import RECORDINGS, assemble

pytestmark = pytest.mark.slow


def calico(kind, name, **spec):
    return {"apiVersion": "crd.projectcalico.org/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}


def ask(node, request):
    return unpack(node.run_module(node_audit, {"request": pack(request)})["response"])


def codes(response):
    return {finding["code"] for finding in findings_in(response)}


@pytest.fixture
def recorded(nft_node, tmp_path):
    """Load the table of a real Felix, run a stand-in for that Felix, and return the objects of its cluster."""
    listing = gzip.decompress((RECORDINGS / "healthy-nftables/node1.nft.gz").read_bytes()).decode()
    nft_node.exec(nft_of_image(), "-f", "-", text=re.search(r"(?ms)^table ip calico \{$.*?^\}\n", listing)[0])
    # With nftablesMode: Auto, Felix looks for a chain in this table.
    nft_node.exec("nft", "add table ip kube-proxy; add chain ip kube-proxy services")
    # Felix switches it on when it starts.
    nft_node.exec("sysctl", "-qw", "net.ipv4.ip_forward=1")
    with running("calico-felix", nft_node, tmp_path):
        # This namespace has no pods and no tunnel, so the cluster must have no endpoints.
        yield [item for item in assemble("healthy-nftables", tmp_path / "files") if item["kind"] != "EndpointSlice"]


def test_a_live_node_and_its_collected_state_agree(nft_node, recorded):
    request = request_for(recorded, CALICO_MODULES, node_name="node1")

    def collected_codes():
        state = state_in(nft_node.run_module(node_audit, {"request": pack(STATE_REQUEST)})["response"])
        return {finding.code for audited in audit(request.comparisons(), [Read(state)], Changes("", [], ""))
                for finding in audited.findings}

    assert codes(ask(nft_node, request)) == collected_codes() == set()
    nft_node.exec("nft", "flush chain ip calico nat-cali-nat-outgoing")
    assert codes(ask(nft_node, request)) == collected_codes() >= {"not-masqueraded"}


def test_a_pool_stays_unknown_if_not_only_its_pod_is_missing(nft_node, recorded):
    nft_node.exec("sysctl", "-qw", "net.ipv4.ip_forward=0")
    [finding] = findings_in(ask(nft_node, request_for(recorded, CALICO_MODULES, node_name="node1")))
    assert finding["code"] == "not-diagnosed" and "ip_forward is 0" in finding["evidence"]


def test_a_flushed_ruleset_beside_felix_differs(nft_node, recorded):
    nft_node.exec("nft", "flush ruleset")
    response = ask(nft_node, request_for(recorded, CALICO_MODULES, node_name="node1"))
    assert all(result["changed"] for result in response["modules"].values())


def test_any_state_of_the_pools_in_the_window_is_right(nft_node, recorded):
    states = [[*recorded, calico("IPPool", "old", cidr="10.1.0.0/16")], recorded,
              [*recorded, calico("IPPool", "new", cidr="10.2.0.0/16", natOutgoing=True)]]
    request = request_for(states[0], CALICO_MODULES, node_name="node1")
    assert codes(ask(nft_node, with_changes(request, changes_between(*states), 0))) == set()
    assert ask(nft_node, with_changes(request, changes_between(*states), 2))["differs"]


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("settings", [
    {"natPortRange": "50000:50999", "serviceLoopPrevention": "Reject", "iptablesNATOutgoingInterfaceFilter": "eth+"},
    {"natOutgoingAddress": "192.0.2.9", "natPortRange": "50000:50999"}])
def test_each_form_of_the_listing_can_be_audited(nft_node, tmp_path, settings):
    items = [
        calico("FelixConfiguration", "default", nftablesMode="Enabled", floatingIPs="Enabled", **settings),
        calico("IPPool", "four", cidr="10.244.0.0/16", natOutgoing=True), calico("IPPool", "one", cidr="10.9.9.9/32"),
        calico("IPPool", "six", cidr="fd00:244::/48", natOutgoing=True),
        calico("BGPConfiguration", "default", serviceClusterIPs=[{"cidr": "10.96.0.0/12"}, {"cidr": "fd00:96::/112"}]),
        {"apiVersion": "v1", "kind": "Pod", "spec": {"nodeName": "node1"},
         "metadata": {"namespace": "shop", "name": "web", "annotations": {
             "cni.projectcalico.org/floatingIPs": '["198.51.100.7", "2001:db8::7"]'}},
         "status": {"phase": "Running", "podIPs": [{"ip": "10.244.1.5"}, {"ip": "fd00:244::5"}]}}]
    (tmp_path / "cluster.json").write_text(json.dumps({"kind": "List", "items": items}))
    for module in (calico_masq, floating_ip, service_loop_block):
        result = nft_node.module(module=module, cluster=str(tmp_path / "cluster.json"), remote_src=True,
                                 node_name="node1")
        assert not result.get("failed"), result["msg"]
    request = request_for(items, CALICO_MODULES, node_name="node1", saves=str(tmp_path / "node1"))
    for flags in ([], ["-a"], ["-s"], ["-n"], ["-j"], ["-j", "-n"]):
        listing = nft_node.exec("nft", *flags, "list", "ruleset").replace("packets 0 bytes 0", "packets 7 bytes 420")
        assert "2001:db8::7" in listing
        (tmp_path / "node1.nft").write_text(listing)
        modules = audit_node(request)["modules"]
        assert [result.get("diff") for result in modules.values()] == [[], [], []], flags
        (tmp_path / "node1.nft").write_text(listing.replace("2001:db8::7", "2001:db8::8"))
        assert [name for name, result in audit_node(request)["modules"].items() if result["changed"]] == ["floating_ip"]
