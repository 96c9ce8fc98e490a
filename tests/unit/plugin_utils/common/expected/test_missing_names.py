# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which names of an expectation are shown not to exist, by the objects and by the pods of two nodes."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.connections import Viewpoint
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.expectation import read_expectation
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.layout import ClusterLayout
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.names import NameLookup
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.results import (
    EntryPaths,
    EntryProblem,
    ExpectationRequest,
    NodePaths,
    as_json,
    from_json,
)
from ansible_collections.metal.nodenet.plugins.module_utils.harms.connections import Traffic
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate
from ansible_collections.metal.nodenet.plugins.module_utils.pods.cluster_pods import ClusterPods
from ansible_collections.metal.nodenet.plugins.module_utils.pods.selection import selects
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.evidence import HostEvidence
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.verdict import judge
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.expected.grades import Grade
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.expected.missing_names import missing_names
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.expected.outcomes import judge_expectations
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.exported_pods import ExportedPods
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.expect_variables import requested_entry
from support.samples.builders import kubernetes_node, running_pod, service

HOSTS = ("node1", "node2")
NODES = [kubernetes_node(name, addresses=[{"type": "InternalIP", "address": f"192.0.2.1{name[-1]}"}]) for name in HOSTS]
JOB = {**running_pod("billing/invoice-a", "node1"), "status": {"phase": "Succeeded"}}
OF_HOST = running_pod("default/agent", "node1", "192.0.2.11")
OF_HOST["spec"]["hostNetwork"] = True
EXPORT = [*NODES, service("web"), running_pod("default/app", "node1", "10.244.1.5"), JOB, OF_HOST,
          running_pod("default/ended", "node2", "10.244.2.5"), {"kind": "Namespace", "metadata": {"name": "idle"}}]
#: The pod default/new is newer than the export.
RUNNING = {"node1": {"default/app": "10.244.1.5"}, "node2": {"default/new": "10.244.2.6"}}


def paths_of(keys, objects=EXPORT, hosts=HOSTS, shows_names=True, is_current=True):
    entry, pods = read_expectation("entry", {"from": "pods", "to": "outside", **keys}), ClusterPods.of(objects)
    layout, paths = ClusterLayout(objects, pods.nodes), {}
    for host in hosts:
        requested = requested_entry(entry, [host], {"all": HOSTS})
        request = ExpectationRequest([requested], [host],
                                     **ExportedPods.of(layout, pods, {}).needed_by([entry], [host], {}))
        own = {name: [address for pod, address in RUNNING[host].items() if selects(name, pod)]
               for name in entry.pod_names(layout.services) if shows_names}
        lookup = NameLookup(layout, Viewpoint(host, [], [], [], {}, False, own_pods=own), request, is_current)
        paths[host] = from_json(as_json(NodePaths(
            [EntryPaths(entry, names=list(lookup.answers(requested)))], host, node_count=len(layout.nodes),
            own_pods=[(name, address) for name in own for address in own[name]])))
    return paths


def missing(keys, **setup):
    paths = paths_of(keys, **setup)
    return [name.name for name in missing_names(paths, len(paths) == len(HOSTS))]


@pytest.mark.parametrize(("keys", "name"), [
    ({"to": "default/wbe"}, "default/wbe"), ({"to": "default/wbe:80", "works": False}, "default/wbe"),
    ({"to": "default/web:81"}, "default/web:81"), ({"to": "default/web:80/udp"}, "default/web:80/udp"),
    ({"to": "default/web:htpt"}, "default/web:htpt"), ({"to": "pod/default/pap:80"}, "default/pap"),
    ({"from": "default/pap"}, "default/pap"), ({"to": "192.0.2.25:25", "reaches": "default/pap"}, "default/pap"),
    ({"from": "biling/*"}, "biling/*"), ({"from": "billing/invioce-*"}, "billing/invioce-*"),
    ({"from": "node9"}, "node9"), ({"to": "node9:22"}, "node9"), ({"via": "egde"}, "egde"),
    ({"from": "node2", "to": "default/wbe"}, "default/wbe")])
def test_an_export_shows_that_a_name_is_missing_also_to_one_host(keys, name):
    assert missing(keys) == missing(keys, hosts=["node1"]) == missing(keys, shows_names=False) == [name]


@pytest.mark.parametrize("keys", [
    {"to": "default/web:80/tcp"}, {"to": "default/web:http"}, {"from": "default/app", "to": "node2:22"},
    {"from": "default/new"}, {"to": "default/new:80"}, {"from": "default/ne*"}, {"from": "default/agent"},
    {"from": "billing/invoice-*"}, {"from": "idle/*"}, {"from": "10.0.0.0/8", "to": "10.1.0.0/16:80", "via": "node2"}])
def test_what_the_export_or_a_node_has_is_not_missing(keys):
    assert missing(keys) == []


def test_only_all_nodes_together_overrule_the_export_about_a_pod():
    ended = {"from": "default/ended"}
    assert missing(ended) == missing(ended, objects=[]) == ["default/ended"]
    assert missing(ended, hosts=["node1"]) == missing(ended, shows_names=False) == []
    assert missing(ended, objects=[*EXPORT, kubernetes_node("node3")]) == []


@pytest.mark.parametrize("keys", [{"to": "default/wbe"}, {"to": "default/wbe:80"}, {"from": "biling/*"},
                                  {"from": "node9"}])
def test_without_objects_a_name_is_unknown(keys):
    assert missing(keys, objects=[]) == missing(keys, objects=[*NODES, service("web")], is_current=False) == []


def test_a_pod_that_only_its_node_shows_is_unknown_on_the_others():
    paths = paths_of({"to": "default/new:80"})
    [entry] = paths["node1"].entries
    paths["node1"] = paths["node1"]._replace(entries=[entry._replace(problems=[EntryProblem("no Service")])])
    assert {result.grade for result in judge_expectations(paths)} == {None, Grade.UNKNOWN}


def test_a_review_is_refused_unless_the_name_is_accepted_and_a_write_is_not():
    def verdict(gate):
        return judge({host: HostEvidence(gate, Traffic(0, {}, []), paths=paths)
                      for host, paths in paths_of({"to": "default/wbe"}).items()})

    review, write = verdict(Gate(is_review=True)), verdict(Gate(["losses"]))
    assert [(harm.subject, harm.hosts) for harm in review.refused] == [("expect:pods-to-default/wbe", HOSTS)]
    assert not verdict(Gate(accepted=review.exact_names, is_review=True)).refused
    assert not write.refused and Grade.FAILED in {result.grade for result in write.expectations}
