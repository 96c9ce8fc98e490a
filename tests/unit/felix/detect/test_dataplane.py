# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which dataplane the modules choose, for nodes with and without Felix, rules, leftovers and settings."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.felix.detect.sources import LOCAL_SOURCES
from ansible_collections.metal.nodenet.plugins.module_utils.felix.host_ips.module import CALICO_HOST_IPS
from ansible_collections.metal.nodenet.plugins.module_utils.felix.service_loops.module import SERVICE_LOOP_BLOCK
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import BackendError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.programs import OtherProgram
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import Table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.save_format import Dump
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.definition import EarlierRuns

OURS, OF_OTHER_MODULE = ["cali-cidr-block"], ["cali-forward-check"]
FELIX = ["cali-INPUT", *OURS]
RULES, CONFIGURATION, PROXY = "rules on the node", "FelixConfiguration default", "mode of kube-proxy"


class FakeNode(NodeState):
    """A node with chains in the table filter of each dataplane."""

    def __init__(self, iptables=(), nftables=(), proxy=False, felix=None, has_nft=True):
        super().__init__()
        self._iptables, self._felix, self._has_nft = iptables, felix, has_nft
        self._tables = {name: chains for name, chains in (
            ("calico", [f"filter-{chain}" for chain in nftables]), ("kube-proxy", ["any"] if proxy else [])) if chains}
        if felix:
            self.facts[LOCAL_SOURCES.key] = [["environment of Felix", {"nftablesmode": ["MODE", felix]}]]

    def families(self, include_disabled=False):
        return ["ipv4"]

    def interfaces(self):
        return ["eth0", "calinew"]

    def programs(self, names):
        return [] if self._felix is None else [OtherProgram("calico-node", "pid 1")]

    def dumps(self, family, requested="auto"):
        return {"nft": Dump.of_tables({"filter": Table(dict.fromkeys(self._iptables, ()), {})})}

    def all_tables(self):
        return [f"ip {name}" for name in self._tables]

    def _list_table(self, family, name):
        if not self._has_nft:
            raise BackendError("no nft on this node", missing=True)
        chains = "".join(f"\tchain {chain} {{\n\t}}\n" for chain in self._tables[name])
        return f"table {family} {name} {{\n{chains}}}\n"


def detect(node, version="", last="", spec=None, module=SERVICE_LOOP_BLOCK, **params):
    objects = [{"apiVersion": "projectcalico.org/v3", "kind": kind, "metadata": {"name": "default"}, "spec": content}
               for kind, content in (("FelixConfiguration", spec or {}),
                                     ("ClusterInformation", {"calicoVersion": version}))]
    options = module.options.from_some(params, check_mode=True)
    earlier = EarlierRuns({"dataplane": last} if last else {})
    return module.detect(options, RunContext(options, module.tables, node), earlier, objects)


def mode(value):
    return {"spec": {"nftablesMode": value}}


@pytest.mark.parametrize(("node", "given", "expected"), [
    # Empty nodes.
    ({}, {}, ("iptables", "default")),
    ({}, mode("Enabled"), ("nftables", CONFIGURATION)),
    ({}, {**mode("Enabled"), "version": "v3.28.2"}, ("iptables", "default")),
    ({}, {"last": "nftables"}, ("nftables", "last-applied configuration")),
    ({}, {"version": "v3.32.1"}, ("iptables", "default")),
    ({}, {"version": "v3.32.1", "kube_proxy_mode": "nftables"}, ("nftables", PROXY)),
    ({"proxy": True}, {"version": "v3.32.1", "kube_proxy_mode": "iptables"}, ("iptables", "default")),
    ({"proxy": True}, {}, ("iptables", "default")),
    ({"proxy": True}, {"version": "v3.31.7"}, ("iptables", "default")),
    ({"proxy": True}, {"version": "v3.32.1"}, ("nftables", PROXY)),
    ({"proxy": True}, mode("Auto"), ("nftables", PROXY)),
    ({"proxy": True}, {**mode("Disabled"), "version": "v3.32.1"}, ("iptables", "default")),
    # Nodes that the modules manage move only if a setting says so.
    ({"proxy": True}, {"version": "v3.32.1", "last": "iptables"}, ("iptables", "default")),
    ({"proxy": True, "iptables": OURS}, mode("Auto"), ("iptables", "default")),
    ({"proxy": True, "iptables": OF_OTHER_MODULE}, {"version": "v3.32.1"}, ("iptables", "default")),
    ({"iptables": OURS}, {**mode("Enabled"), "last": "iptables"}, ("nftables", CONFIGURATION)),
    ({"nftables": OURS}, {**mode("Auto"), "last": "iptables"}, ("nftables", RULES)),
    ({"nftables": OURS}, mode("Disabled"), ("iptables", CONFIGURATION)),
    ({"nftables": OF_OTHER_MODULE}, {}, ("nftables", RULES)),
    ({"nftables": OF_OTHER_MODULE, "iptables": OURS}, {}, ("iptables", RULES)),
    ({"nftables": OURS, "iptables": OURS}, {"last": "nftables"}, ("nftables", "last-applied configuration")),
    # The environment of a Felix that does not run is unknown.
    ({"iptables": FELIX}, mode("Enabled"), ("iptables", "default")),
    ({"nftables": FELIX}, mode("Disabled"), ("nftables", RULES)),
    ({"nftables": FELIX, "iptables": FELIX}, mode("Enabled"), ("nftables", CONFIGURATION)),
    ({"nftables": FELIX, "iptables": FELIX}, mode("Disabled"), ("iptables", CONFIGURATION)),
    ({"nftables": [*FELIX, "cali-tw-calinew"], "iptables": [*FELIX, "cali-tw-caliold"]}, {"version": "v3.31.7"},
     ("nftables", RULES)),
    # The chains of pods that are gone do not speak for a dataplane without any rules.
    ({"nftables": ["cali-tw-caliold"]}, {}, ("nftables", RULES)),
    # A running Felix.
    ({"felix": "Disabled", "proxy": True, "nftables": FELIX}, mode("Enabled"), ("iptables", "environment of Felix")),
    ({"felix": "Enabled", "iptables": FELIX}, {}, ("nftables", "environment of Felix")),
    ({"felix": "", "proxy": True, "iptables": OURS}, mode("Auto"), ("nftables", PROXY)),
    ({"felix": "", "proxy": True, "iptables": OURS}, {}, ("iptables", "default")),
    ({"felix": "", "proxy": True, "iptables": FELIX}, {"version": "v3.32.1"}, ("iptables", "default")),
    ({"felix": "", "proxy": True}, {"version": "v3.32.1", "kube_proxy_mode": "iptables"}, ("nftables", PROXY)),
    ({"felix": "", "nftables": FELIX}, {"version": "v3.31.7"}, ("nftables", RULES)),
    ({"felix": "", "nftables": FELIX, "iptables": FELIX}, {"version": "v3.31.7"}, ("iptables", "default")),
    ({"felix": "", "nftables": FELIX, "iptables": FELIX}, {}, ("nftables", RULES)),
    ({"proxy": True}, {"spec": {"bpfEnabled": True}, "version": "v3.32.1"}, ("bpf", CONFIGURATION)),
])
def test_the_dataplane_and_its_source(node, given, expected):
    detection = detect(FakeNode(**node), **given)
    assert tuple(detection.detected["dataplane"].values()) == expected
    assert detection.params.dataplane == expected[0]


def test_what_cannot_be_compared_has_a_reason():
    assert "eBPF together with nftables" in detect(FakeNode(nftables=FELIX), spec={"bpfEnabled": True}).not_compared
    assert "no nft" in detect(FakeNode(nftables=FELIX, felix="", has_nft=False)).not_compared
    assert not detect(FakeNode(iptables=FELIX, nftables=FELIX, felix="Disabled", has_nft=False)).not_compared


@pytest.mark.parametrize(("version", "setting", "expected"), [
    ("v3.31.7", "Enabled", "0xff00"), ("v3.32.1", "Enabled", "0xff00"), ("v3.32.1", "Auto", "0xff0000"),
    ("v3.32.4", "Auto", "0xff00"), ("v3.33.0", "Auto", "0xff00"), ("v3.33.0", "Disabled", "0xff0000")])
def test_the_mark_mask_is_the_one_that_felix_reads(version, setting, expected):
    spec = {"nftablesMode": setting, "nftablesMarkMask": 0xFF00, "iptablesMarkMask": 0xFF0000}
    detection = detect(FakeNode(proxy=True), version, spec=spec, module=CALICO_HOST_IPS)
    assert detection.params.iptables_mark_mask == expected


def test_options_of_iptables_are_not_detected_in_nftables_and_give_a_warning():
    spec = {"nftablesMode": "Enabled", "chainInsertMode": "Append"}
    detection = detect(FakeNode(), spec=spec)
    assert (detection.params.insert_mode, detection.warnings) == ("insert", [])
    assert detect(FakeNode(), spec=spec, insert_mode="append").warnings == [
        "insert_mode: 'append' has no effect in the dataplane nftables"]
