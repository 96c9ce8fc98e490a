# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Molecule's review of a new export. Network namespaces are the containers, with the scenario's own links and pods."""

from __future__ import annotations

import json
import runpy
import secrets
import subprocess
from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report import containers
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.refusal import harm_texts
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.reduce import reduce_files
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.mapped_pods import MappedPods
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.earlier import EarlierNode
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.export import Export
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.isolation import CONTAINER_FILES
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.nodes import find_nodes
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.plan import make_plan
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.settings import Settings
from fuzz.budget import sample_size
from support.drivers.planned_windows import QuickModules
from support.drivers.planning import record_plan
from support.generators.harmless_histories import FIXED, History, Revision, pull_request
from support.harness.node import node

NETWORK = runpy.run_path(str(CONTAINER_FILES / "files/network.py"))


class Container(NETWORK["Host"]):
    """All namespaces share the names of this machine, so each pod gets a random one."""

    def __init__(self, stack, name):
        self.name, self.node, self._stack, self._names = name, stack.enter_context(node()), stack, {}
        self.pid = self.node.name

    def describe(self, description):
        for pod in description["pods"]:
            if pod["name"] not in self._names:
                self._names[pod["name"]] = name = secrets.token_hex(5)
                self._stack.callback(subprocess.run, ["ip", "netns", "del", name], check=False)
        self.description, self.pods = description, {self._names[pod["name"]]: pod for pod in description["pods"]}

    def ip(self, *words):
        return self.node.ip(*words)

    def inside(self, *argv, text=None):
        return NETWORK["run"]("nsenter", f"--net=/run/netns/{self.node.name}", *argv, text=text)

    def sysctl(self, values):
        self.inside("sh", "-ec", "\n".join(f"echo {value} >/proc/sys/{path}" for path, value in values.items()))

    def routed_pods(self):
        routes = [route for family in ("-4", "-6") for route in json.loads(self.ip(family, "-j", "route"))]
        return {route["dst"] for route in routes if route["dev"] == f"cali{self._names['endpoints']}"} - {"fe80::/64"}


def connect(hosts, descriptions):
    for name, description in descriptions.items():
        hosts[name].describe(description)
    for name in descriptions:
        NETWORK["create_links"](hosts[name], hosts)
    for name, description in descriptions.items():
        hosts[name].sysctl(description["sysctls"])
        for step in ("add_addresses", "add_routes", "create_pods"):
            NETWORK[step](hosts[name])


def modules(container, revision, folder):
    """Return the modules of a host, with the options that the role gives them."""
    variables, path = revision.hosts[container.name], folder / f"{id(revision)}.json"
    path.write_text(json.dumps({"kind": "List", "items": revision.items}))
    export = reduce_files([str(path)], str(folder), lambda _text: None)
    common = {"state_dir": str(folder / container.name), "node_name": container.name, "backend": "nft",
              "cluster": export.path, "cluster_sha256": export.sha256}
    floating = {**common, **{option: variables[f"calico_nat_floating_ip_{option}"] for option in ("mappings", "enabled")
                             if f"calico_nat_floating_ip_{option}" in variables}}
    return QuickModules(container.node, {
        "kube_nat_chains": {**common, "mode": variables["kube_nat_mode"],
                            "detect_local": variables["kube_nat_detect_local"]},
        "floating_ip": {**floating, **MappedPods(floating, export.path).arguments()}})


def pods_on(name, revision):
    return {address for address, place in Export(revision.items).layout.node_by_pod.items() if place == name}


@pytest.fixture
def review(tmp_path, monkeypatch):
    def run(base, change, checks_pods=True):
        export = Export(base.items)
        earlier = {old.name: EarlierNode.of(export, old) for old in find_nodes(export, base.hosts, Settings())}
        plan = make_plan(change.items, change.hosts, Settings(), earlier)
        names = [tested.name for tested in plan.nodes]
        hosts = {name: Container(stack, name) for name in plan.network}
        connect(hosts, plan.network)
        connect(hosts, plan.earlier_network)
        for name in earlier.keys() & names:
            assert hosts[name].routed_pods() == pods_on(name, base)
            modules(hosts[name], base, tmp_path).results(check=False)
        connect(hosts, {name: plan.network[name] for name in plan.earlier_network})
        for name in names:
            assert not checks_pods or hosts[name].routed_pods() == pods_on(name, change)
            record_plan(modules(hosts[name], change, tmp_path).plan_without_causes(), tmp_path / "results", name,
                        Gate(["losses"]))
        monkeypatch.setenv(containers.VARIABLE, json.dumps([[], False, list(plan.moved_away), plan.left_by_pods]))
        fleet = read_fleet(tmp_path / "results", names, {})
        assert not fleet.failed
        return plan, fleet.verdict

    with ExitStack() as stack:
        yield run


@pytest.mark.seeded
@pytest.mark.slow
@pytest.mark.parametrize("seed", range(sample_size(1, 50)))
def test_a_harmless_history_passes(review, seed):
    base, change, events = pull_request(seed)
    plan, verdict = review(base, change)
    assert [*harm_texts(verdict.refused), *(reason for _check, reason in plan.checks.failed)] == [], events


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("seed", [0, 1], ids=["without Pods", "with Pods"])
def test_what_leaves_the_export_with_its_pods_is_still_a_loss(review, seed):
    """Without Pods, nothing shows that the pod of the floating IP has ended."""
    base = History(seed).revision()
    items = [item for item in base.items if not item["metadata"]["name"].startswith("vpn")]
    hosts = {host: {**variables, "calico_nat_floating_ip_mappings": variables["calico_nat_floating_ip_mappings"][:2]}
             for host, variables in base.hosts.items()}
    plan, verdict = review(base, Revision(items, hosts), checks_pods=False)
    [pod] = [mapping["internal"] for variables in base.hosts.values()
             for mapping in variables["calico_nat_floating_ip_mappings"][2:]]
    assert (f'"{pod}"' in json.dumps(plan.network)) == (not seed)
    assert {harm.subject for harm in verdict.refused} >= ({"shop/vpn"} if seed else {"shop/vpn", FIXED})
