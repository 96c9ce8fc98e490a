# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``explain`` reads few objects from the API, and still finds what it finds in the whole cluster."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.api import read_objects
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.floating_ips import (
    MappingOrigin,
    NodeMapping,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.names import parse_names
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.question import look_up
from support.fakes.cluster_api import PATHS, TOKEN, api_server
from support.samples.calico_clusters import assemble
from support.samples.workloads import pod

SOURCE = "10.244.1.20"
EDGE = {"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "shop", "name": "edge"},
        "spec": {"nodeName": "node2", "containers": [{"ports": [{"containerPort": 80, "hostPort": 8000}]}]},
        "status": {"phase": "Running", "podIP": "fd00:2::9", "podIPs": [{"ip": "fd00:2::9"}, {"ip": "10.244.2.9"}]}}


@pytest.fixture(scope="module")
def items(tmp_path_factory):
    return [*assemble("o20-floating-ip-works", tmp_path_factory.mktemp("saves")), EDGE,
            pod("calico-node-1", "192.0.2.11", labels={"k8s-app": "calico-node"}, hostNetwork=True)]


@pytest.fixture
def server(items):
    lists = {path: (version, kind, [item for item in items if (item["apiVersion"], item["kind"]) == (version, kind)])
             for path, (version, kind) in PATHS.items() if kind in ("Node", "Pod", "Service", "EndpointSlice", "IPPool",
                                                                    "ServiceCIDR", "FelixConfiguration")
             and "beta" not in version}
    with api_server(lists) as api:
        api.paths.update({"/namespaces/shop/".join(path.rsplit("/", 1)): kind for path, kind in api.paths.items()})
        yield api


def _ask(server, destination):
    names = parse_names(SOURCE, destination)
    objects, notes = read_objects(names, {"host": server.host, "api_key": TOKEN, "page_size": 500, "timeout": 10})
    return look_up(names, objects, notes=notes)


@pytest.mark.parametrize(("destination", "title"), [
    ("shop/api", "shop/api:http at its cluster IP"),
    ("10.96.0.81:80", "shop/api:http at its cluster IP"),
    ("192.0.2.13:30081", "shop/api:http at its node port"),
    ("shop/api-2:8080", "pod shop/api-2 at"),
    ("10.244.2.11:8080", "pod shop/api-2 at"),
    ("10.244.2.9:80", "pod shop/edge at"),
    ("192.0.2.12:8000", "pod shop/edge at its host port"),
    ("203.0.113.7:8080", "pod shop/mail-1 at its floating IP"),
    ("192.0.2.12:22", "node node2 at"),
    ("10.96.7.7:80", "the unused service address"),
    ("198.51.100.10:443", "a host outside the cluster"),
])
def test_a_destination_is_recognised(server, items, destination, title):
    question, complete = _ask(server, destination), look_up(parse_names(SOURCE, destination), items)
    assert question.destination.title.startswith(title)
    assert (question.source.title, question.destination.frontends, question.endpoints) == (
        "pod shop/cart-1", complete.destination.frontends, complete.endpoints)


@pytest.mark.parametrize(("internal", "pod_name"), [("", "shop/edge"), ("10.244.2.9", "")])
def test_the_pod_of_a_mapping_is_read(server, internal, pod_name):
    def mappings_of(_address):
        return [NodeMapping(MappingOrigin.INVENTORY, "node2", internal, pod_name)]

    # Otherwise, all Pods are read for their annotations.
    server.errors.update({path: 403 for path, (_version, kind) in server.paths.items() if kind == "FelixConfiguration"})
    names = parse_names("node1", "203.0.113.99:80")
    objects, _notes = read_objects(names, {"host": server.host, "api_key": TOKEN, "page_size": 500, "timeout": 10},
                                   mappings_of)
    question = look_up(names, objects, mappings_of=mappings_of)
    assert (question.destination.title, list(question.endpoints)) == (
        "pod shop/edge at its floating IP 203.0.113.99:80/tcp", ["10.244.2.9:80"])


def test_the_pod_of_the_cni_is_read(server):
    assert "calico-node-1" in [read.name for read in _ask(server, "shop/api").workloads.by_node["node1"].pods]


def test_the_role_of_the_manual_is_enough(server):
    server.errors.update({path: 403 for path, (_version, kind) in server.paths.items()
                          if kind not in ("Node", "Service", "EndpointSlice")})
    for destination, title in (("10.244.2.11:8080", "pod shop/api-2 at"), ("shop/api-2:8080", "pod shop/api-2 at"),
                               ("10.96.0.81:80", "shop/api:http at")):
        question = _ask(server, destination)
        assert question.destination.title.startswith(title)
        assert sum("Pods could not be read" in note for note in question.notes) == 1
