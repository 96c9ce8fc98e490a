# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A scenario without an export makes up a pod for each entry."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.earlier import EarlierNode
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.export import Export
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.init.repository import find_additions
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.made_up import made_up_cluster
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.nodes import find_nodes
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.plan import make_plan
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.settings import SETTINGS, ScenarioError, Settings

MAPPINGS = "calico_nat_floating_ip_mappings"
SMTP = {"external": "192.0.2.25", "endpoint": "mail/smtp-0", "announce": True, "outgoing": True}
POOL = {"calico_nat_masq_pools": [{"cidr": "10.42.0.0/16", "masquerade": True}]}


def egress(source: str, address: str) -> dict[str, Any]:
    return {"node_egress": [{"from": source, "address": address}]}


@pytest.mark.parametrize(("first", "second", "names"), [
    ({MAPPINGS: [SMTP], **egress("billing/*", "192.0.2.50")}, None,
     ["node1: 192.0.2.25: floating IP as the source", "node1: billing/*: source address"]),
    (egress("billing/*", "192.0.2.51"), egress("billing/*", "192.0.2.52"),
     ["node1: billing/*: source address", "node2: billing/*: source address"]),
    ({**POOL, **egress("shop/web-0", "192.0.2.51")}, None, ["node1: shop/web-0: source address of 10.42.0.1"]),
    (egress("10.42.7.128/25", "192.0.2.51"), {MAPPINGS: [{"external": "2001:db8::25", "internal": "fd00:42::7"}]},
     ["node1: 10.42.7.128/25: source address", "node2: 2001:db8::25: floating IP"]),
    ({MAPPINGS: [{"external": "2001:db8::25", "endpoint": "mail/smtp-0"}]}, {}, ["node1: 2001:db8::25: floating IP"])])
def test_each_entry_is_checked(first: dict[str, Any], second: dict[str, Any] | None, names: list[str]) -> None:
    hosts = {"node1": first, "node2": first if second is None else second}
    items = made_up_cluster({name: {"variables": variables, "misspelled": {}} for name, variables in hosts.items()})
    checks = make_plan(items, hosts, Settings(is_made_up=True)).checks
    assert not checks.failed
    for name in names:
        assert any(f"{check.host}: {check.name}".startswith(name) for check in checks.all), name


def plan_of_change(before, after):
    def made_up(hosts, *earlier):
        return made_up_cluster({name: {"variables": variables} for name, variables in hosts.items()}, *earlier)

    settings, export = Settings(is_made_up=True), Export(made_up(before))
    earlier = {node.name: EarlierNode.of(export, node) for node in find_nodes(export, before, settings)}
    pods = {name: (old.host, addresses) for old in earlier.values() for name, addresses in old.named_pods.items()}
    return make_plan(made_up(after, pods, list(earlier)), after, settings, earlier)


def mapped(*pods):
    return {MAPPINGS: [{"external": f"192.0.2.{last}", "endpoint" if "/" in pod else "internal": pod}
                       for last, pod in enumerate(pods, 25)]}


@pytest.mark.parametrize(("before", "after", "change"), [
    (mapped("mail/smtp-0"), [mapped("mail/smpt-0"), {}], ("mail/smtp-0", "mail/smpt-0", True)),
    (mapped("mail/smtp-0"), [{}, mapped("mail/smpt-0")], ("mail/smtp-0", "mail/smpt-0", True)),
    (mapped("10.244.1.5"), [mapped("10.244.1.6"), {}], ("10.244.1.5", "10.244.1.6", True)),
    (mapped("mail/smtp-0"), [{}, mapped("mail/smtp-0", "mail/new-0")], ("mail/smtp-0", "mail/smtp-0", False)),
    (mapped("mail/smtp-0", "mail/smtp-1"), [mapped("mail/smtp-1"), {}], ("mail/smtp-0", "mail/smtp-1", False))])
def test_only_a_pod_that_the_base_lacks_counts_as_made_up(before, after, change):
    plan = plan_of_change({"node1": before, "node2": {}}, dict(zip(("node1", "node2"), after)))
    assert plan.pod_changes["node1"] == {"192.0.2.25": change}


@pytest.mark.parametrize(("before", "after", "pods"), [
    (egress("billing/*", "192.0.2.50"), {"node_egress": []}, ["billing/pod-0", "10.244.0.1"]),
    (egress("billing/*", "192.0.2.50"), {**POOL, **egress("biling/*", "192.0.2.50")}, ["billing/pod-0"]),
    (egress("billing/*", "192.0.2.50"), egress("biling/*", "2001:db8::50"), ["billing/pod-0", "10.244.0.1"]),
    (egress("billing/*", "2001:db8::50"), egress("shop/*", "192.0.2.50"), ["billing/pod-0", "fd00:244::1"]),
    (mapped("10.244.1.5"), {**POOL, MAPPINGS: []}, ["10.244.1.5"])])
def test_the_pods_of_the_base_go_on_running_so_that_the_review_sees_their_loss(before, after, pods):
    container = json.dumps(plan_of_change({"node1": before}, {"node1": after}).network["node1"]["pods"])
    assert all(f'"{pod}"' in container for pod in pods), container


@pytest.mark.parametrize("host", [{"variables": {}}, {"variables": POOL, "names_services": True},
                                  {"variables": {**POOL, "node_kube_nat": True}}])
def test_services_need_an_export(host: Any) -> None:
    with pytest.raises(ScenarioError, match="the setting cluster is missing"):
        made_up_cluster({"node1": host})


@pytest.mark.parametrize("has_export", [True, False])
def test_a_new_scenario_names_only_an_export_that_exists(tmp_path: Path, has_export: bool) -> None:
    (tmp_path / "inventory.yml").touch()
    if has_export:
        (tmp_path / "cluster.json").touch()
    find_additions(tmp_path, "", {}, None, []).write()
    assert ("\ncluster: cluster.json" in (tmp_path / "molecule/nodenet" / SETTINGS).read_text()) == has_export
