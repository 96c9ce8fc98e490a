"""One inventory serves the role and all playbooks, whichever form the source of its cluster has."""

from __future__ import annotations

import json

import pytest
from support.drivers.role import DrivenFleet
from support.fakes.cluster_api import PATHS, TOKEN, api_server
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, service

NODES = [kubernetes_node("node1")]
SOURCES = {"file": {"node_cluster": "cluster.json"}, "list": {"node_cluster": ["parts/a.json", "parts/b.json"]},
           "directory": {"node_cluster": "{{ inventory_dir }}/parts"}}
CALICO = {"node_calico_nat": True, "calico_nat_host_ips": False, "calico_nat_floating_ip_mappings": [],
          "calico_nat_masq_pools": [{"cidr": "10.244.0.0/16", "masquerade": True}],
          "calico_nat_service_loop_block_cidrs": []}


def services(address):
    return [service(), endpoint_slice(endpoint(address))]


@pytest.fixture(params=[*SOURCES, "files of the playbooks", "objects", "api"])
def source(request, nft_node, tmp_path):
    """A fleet, and a function that gives its only Service another endpoint."""
    def export(address):
        api.replace([*NODES, *services(address)])
        for name, items in (("cluster.json", [*NODES, *services(address)]), ("parts/a.json", NODES),
                            ("parts/b.json", services(address))):
            (tmp_path / name).write_text(json.dumps({"kind": "List", "items": items}))

    with api_server({}) as api:
        api.paths.update({**PATHS, "/api/v1/namespaces/kube-system/configmaps": ("v1", "ConfigMap")})
        variables = SOURCES.get(request.param) or {"node_cluster": "cluster.json", **{
            "files of the playbooks": {"nodenet_cluster_file": SOURCES["list"]["node_cluster"]},
            "objects": {"nodenet_cluster_objects": "{{ (lookup('file', inventory_dir ~ '/cluster.json') | from_json)"
                                                   "['items'] }}"},
            "api": {"nodenet_cluster_api": {"host": api.host, "api_key": TOKEN}}}[request.param]}
        (tmp_path / "parts").mkdir()
        yield DrivenFleet(tmp_path, {"node1": nft_node}, node_name="node1", node_prerequisites=False,
                          persistence_units="never", **variables), export


@pytest.mark.seeded(cases=2)
@pytest.mark.slow
def test_each_source_serves_a_plan(source):
    fleet, export = source
    export("10.244.1.6")
    fleet.playbook("plan").ok()
    assert "10.244.1.6" in (fleet.folder / ".nodenet/plan.md").read_text()


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
def test_each_source_serves_the_role_and_all_playbooks(source, nft_node):
    fleet, export = source
    (fleet.folder / "group_vars").mkdir()
    fleet.write("group_vars/all.yml", CALICO)
    export("10.244.1.5")
    fleet.role("node").ok()
    first = fleet.saves()
    export("10.244.1.6")
    for playbook in ("plan", "apply", "verify"):
        fleet.playbook(playbook).ok()
    assert "10.244.1.6" in nft_node.save("ipv4")
    fleet.playbook("rollback").ok()
    assert fleet.saves() == first
    fleet.playbook("remove").ok()
    assert "KUBE-" not in nft_node.save("ipv4") and "cali-" not in nft_node.save("ipv4")
