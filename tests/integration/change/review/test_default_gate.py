# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Without a variable, the cause of a loss decides: the cluster is followed, and edits are refused."""

import hashlib
import json
from contextlib import ExitStack
from dataclasses import replace

import ansible.constants as C
import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.harms.cause import Cause
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import BY_CAUSE, Gate
from ansible_collections.metal.nodenet.plugins.module_utils.harms.harm import Risk
from ansible_collections.metal.nodenet.plugins.module_utils.harms.shown_losses import ShownLosses
from ansible_collections.metal.nodenet.plugins.module_utils.review import causes
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.verdict import judge
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.loss_facts import note_unchanged_services
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.records import witnesses
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import judge_fleet
from support.drivers.planning import ForkedModules, changes_of
from support.drivers.previews import previewed
from support.drivers.role import DrivenFleet
from support.fakes.cluster_api import TOKEN, api_server
from support.harness.node import node
from support.samples.builders import endpoint, endpoint_slice, running_pod, service

POD, OTHER_POD, FLOATING = "10.244.2.20", "10.244.1.10", "198.51.100.10"
NODE_PORT = [{"name": "http", "port": 80, "protocol": "TCP", "nodePort": 30080}]
KUBE = "kube_nat_chains"
NODES = [{"apiVersion": "v1", "kind": "Node", "metadata": {"name": f"node{number}"},
          "spec": {"podCIDRs": [f"10.244.{number}.0/24"]},
          "status": {"addresses": [{"type": "InternalIP", "address": f"192.0.2.1{number}"}]}} for number in (1, 2)]


def web(*endpoints, name="web", **spec):
    spec = {"ports": NODE_PORT, "type": "NodePort", **spec}
    return [service(name, **spec), endpoint_slice(*endpoints, name=name, service_name=name)]


ON_NODE2, ON_NODE1 = endpoint(POD, node="node2"), endpoint(OTHER_POD, node="node1")
WEB, LOCAL = web(ON_NODE2), {"externalTrafficPolicy": "Local"}
OTHER = web(ON_NODE1, name="other", clusterIP="10.96.0.11", ports=[{**NODE_PORT[0], "nodePort": 30081}])


class Site:
    """Two nodes with the routes of Calico. Each has one pod, and a second address."""

    def __init__(self, stack, folder):
        self.folder, self.hosts, self.usual = folder, {}, {}
        for own, other in ((1, 2), (2, 1)):
            host = self.hosts[f"node{own}"] = stack.enter_context(node())
            host.add_interface("eth0", [f"192.0.2.1{own}/24", f"192.0.2.10{own}/24"])
            host.add_interface("cali1", [])
            host.ip("route", "add", (OTHER_POD, POD)[own - 1], "dev", "cali1")
            host.ip("route", "add", "blackhole", f"10.244.{own}.0/24")
            host.ip("route", "add", f"10.244.{other}.0/24", "via", f"192.0.2.1{other}")

    def end_pod(self):
        self.hosts["node2"].ip("route", "del", POD)

    def _modules(self, name, objects, options, calico):
        export = json.dumps({"kind": "List", "items": [*NODES, *OTHER, *objects]})
        digest = hashlib.sha256(export.encode()).hexdigest()
        (self.folder / f"{digest}.json").write_text(export)
        usual = {"families": ["ipv4"], "backend": "nft", "state_dir": str(self.folder / name)}
        source = {"cluster": str(self.folder / f"{digest}.json"), "cluster_sha256": digest, "node_name": name}
        return ForkedModules(self.hosts[name], {KUBE: {**usual, **source, **self.usual, **options},
                                                **{module: {**usual, **own} for module, own in calico.items()}})

    def write(self, objects, calico=None, hosts=("node1", "node2"), **options):
        for name in hosts:
            self._modules(name, objects, options, (calico or {}).get(name, {})).results(check=False)

    def forget(self):
        """Leave the rules without a record of their input, as kube-proxy does."""
        for path in self.folder.glob("node?/cache/*"):
            path.unlink()

    def changes(self, objects, calico=None, hosts=("node1", "node2"), gate=None, shown=None, **options):
        witnesses.STATE.witnesses.clear()
        for name in hosts:
            modules = self._modules(name, objects, options, (calico or {}).get(name, {}))
            plan = modules.plan()
            note_unchanged_services(modules.settings, plan.results[KUBE])
            yield changes_of(plan, name, gate or Gate([BY_CAUSE]), shown and ShownLosses(shown[name]))

    def verdict(self, *arguments, **options):
        return judge_fleet(list(self.changes(*arguments, **options))).verdict


@pytest.fixture
def site(tmp_path, monkeypatch):
    monkeypatch.setattr(C, "DEFAULT_LOCAL_TMP", str(tmp_path))
    with ExitStack() as stack:
        yield Site(stack, tmp_path)


def refused(verdict):
    """Return the refused subjects with their causes. Each case must have a loss."""
    assert verdict.risk == Risk.LOSS
    return {(harm.subject, harm.cause) for harm in verdict.refused}


MISSING = {("default/web", Cause.MISSING_SERVICE)}
CLUSTER_CHANGES = {
    "scaled to zero": (WEB, web()),
    "not ready": (WEB, web(endpoint(POD, node="node2", ready=False))),
    "a local pod moves": (web(ON_NODE2, **LOCAL), web(ON_NODE1, **LOCAL)),
    "becomes local": (WEB, web(ON_NODE2, **LOCAL)),
    "becomes ClusterIP": (WEB, web(ON_NODE2, type="ClusterIP", ports=None)),
    "new address": (WEB, web(ON_NODE2, clusterIP="10.96.0.99")),
    "an external endpoint goes": (web("198.51.100.20"), web()),
}


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("has_record", [True, False])
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
@pytest.mark.parametrize("case", CLUSTER_CHANGES)
def test_a_change_of_the_cluster_is_written(site, case, mode, has_record):
    old, new = CLUSTER_CHANGES[case]
    site.usual = {"mode": mode}
    site.write(old)
    if not has_record:
        site.forget()
    assert not refused(site.verdict(new))


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize("has_record", [True, False])
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
def test_a_missing_service_is_written_once_its_pod_is_gone(site, mode, has_record):
    site.usual = {"mode": mode}
    site.write(WEB)
    if not has_record:
        site.forget()
    assert refused(site.verdict([])) == refused(site.verdict(WEB[:1])) == MISSING
    site.end_pod()
    assert not refused(site.verdict([]))
    assert refused(site.verdict([], hosts=["node1"])) == MISSING


@pytest.mark.slow
def test_what_else_shows_that_a_service_is_deleted(site):
    site.write(WEB)
    assert not refused(site.verdict(web(ON_NODE2, name="renamed", clusterIP="10.96.0.99")))
    site.end_pod()
    planned = judge_fleet(list(site.changes([]))).losses
    assert not refused(site.verdict([], hosts=["node1"], shown=planned))
    site.write([], hosts=["node2"])
    assert not refused(site.verdict([]))


@pytest.mark.slow
def test_endpoints_that_are_no_pods(site):
    site.write(web(endpoint("192.0.2.12", node="node2")))
    with site.hosts["node2"].listen("192.0.2.12", 8080):
        assert refused(site.verdict([])) == MISSING
    assert not refused(site.verdict([]))
    site.write(web("198.51.100.20"))
    assert refused(site.verdict([])) == MISSING
    site.write(web())
    assert not site.verdict([]).refused


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("evidence", ["no search", "all", "no record"])
def test_a_change_of_the_cluster_hides_no_edit(site, monkeypatch, evidence):
    site.write(WEB)
    if evidence == "no record":
        site.forget()
    if evidence == "no search":
        monkeypatch.setattr(causes, "_TIME_LIMIT", -1)
    assert not refused(site.verdict(web(), masquerade_all=True))
    assert ("default/other", Cause.EDIT) in refused(site.verdict(web(), nodeport_addresses=["192.0.2.0/28"]))
    blocked = {"node1": {"service_loop_block": {"cidrs": ["10.0.0.0/8"]}}}
    assert ("default/other", Cause.EDIT) in refused(site.verdict(web(), blocked))


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("old", "options"), [
    (web(ON_NODE2, externalIPs=["198.51.100.7"]), {"allowed_external_ips": ["203.0.113.0/24"]}),
    (web(ON_NODE2, **LOCAL), {"node_name": "node1"})])
def test_an_edit_whose_old_value_is_unknown_is_refused(site, old, options):
    site.write(old)
    assert refused(site.verdict(old, **options)) == {("default/web", Cause.EDIT)}
    site.forget()
    assert refused(site.verdict(old, **options)) == {("default/web", Cause.EDIT)}


@pytest.mark.slow
def test_services_in_variables_are_edits_unless_they_come_from_the_api(site):
    site.write([], services=WEB[:1], endpoint_slices=WEB[1:])
    assert refused(site.verdict([], services=WEB[:1], endpoint_slices=web()[1:])) == {("default/web", Cause.EDIT)}
    read = [{**item, "metadata": {**item["metadata"], "resourceVersion": "7"}} for item in (*WEB, web()[1])]
    site.write([], services=read[:1], endpoint_slices=read[1:2])
    assert not refused(site.verdict([], services=read[:1], endpoint_slices=read[2:]))


@pytest.mark.slow
def test_a_removal_a_repair_and_a_switch_to_nftables_are_written(site):
    blocked = {"node1": {"service_loop_block": {"cidrs": ["10.0.0.0/8"]}}}
    site.usual = {"nodeport_addresses": ["0.0.0.0/0"]}
    site.write(WEB, blocked)
    assert not refused(site.verdict(WEB, state="absent"))
    site.hosts["node1"].exec("sysctl", "-qw", "net.ipv4.conf.all.route_localnet=1")
    assert not refused(site.verdict(WEB, mode="nftables"))
    assert {cause for _subject, cause in refused(site.verdict(WEB, localhost_nodeports=False))} == {Cause.EDIT}
    assert not refused(site.verdict(WEB, hosts=["node2"], localhost_nodeports=False))
    site.hosts["node1"].iptables("-F")
    assert not refused(site.verdict(WEB, blocked))


@pytest.mark.slow
def test_a_floating_ip_may_go_once_its_pod_is_gone(site):
    site.write(WEB, {"node2": {"floating_ip": {"mappings": [{"external": FLOATING, "internal": POD}]}}})
    without = {"node2": {"floating_ip": {"mappings": []}}}
    assert refused(site.verdict(WEB, without)) == {(FLOATING, Cause.EDIT)}
    site.end_pod()
    assert not site.verdict(WEB, without).refused


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("is_first_run", [True, False])
def test_a_range_over_a_pool_is_refused_also_on_a_node_without_pods(site, is_first_run):
    site.end_pod()
    pool = {"calico_masq": {"pools": [{"cidr": "10.244.0.0/16", "masquerade": True}]}}
    if not is_first_run:
        site.write(WEB, {"node2": pool}, hosts=["node2"])
    blocked = {"node2": {**pool, "service_loop_block": {"cidrs": ["10.0.0.0/8"]}}}
    assert ("10.0.0.0/8", Cause.EDIT) in refused(site.verdict(WEB, blocked, hosts=["node2"]))


def test_a_gap_is_refused_only_if_it_can_hide_a_refused_loss(site):
    def verdict(changes, *accepted):
        evidence = changes.evidence()._replace(gate=Gate([BY_CAUSE], accepted), gaps=["not all were compared"])
        return judge({"node1": evidence._replace(traffic=replace(evidence.traffic, changes=[]))})

    site.write(WEB, hosts=["node1"])
    [moved], [missing] = (site.changes(objects, hosts=["node1"]) for objects in (web(ON_NODE1), []))
    [edited] = site.changes(WEB, hosts=["node1"], masquerade_all=True)
    assert not verdict(moved).refused
    for changes, cause in ((missing, Cause.MISSING_SERVICE), (edited, Cause.EDIT)):
        assert [harm.cause for harm in verdict(changes).refused] == [cause]
        assert not verdict(changes, *verdict(changes).exact_names).refused


def test_a_preview_refuses_what_its_write_would_refuse(tmp_path):
    pool = {"apiVersion": "crd.projectcalico.org/v1", "kind": "IPPool", "metadata": {"name": "pods"},
            "spec": {"cidr": "10.244.0.0/16", "natOutgoing": True}}
    for name, is_refused, manifests in (("service", False, {"deleted": WEB[:1]}), ("pool", True, {
            "head": [{**pool, "spec": {**pool["spec"], "natOutgoing": False}}]})):
        (tmp_path / name).mkdir()
        verdict = previewed(tmp_path / name, [*NODES, *WEB, *OTHER, pool], refuse=[BY_CAUSE],
                            modules=(KUBE, "calico_masq"), **manifests)["verdict"]
        assert (verdict["result"], verdict["refused"]) == ("loss", is_refused)


def fleet_of(site, objects, **variables):
    fleet = DrivenFleet(site.folder, site.hosts, node_name="{{ inventory_hostname }}", node_prerequisites=False,
                        node_persistence=False, node_families=["ipv4"], nodenet_commit_confirm=False,
                        nodenet_serial="100%", **variables)
    fleet.write("cluster.json", {"kind": "List", "items": [*NODES, *OTHER, *objects]})
    return fleet


@pytest.mark.slow
def test_the_role_refuses_a_partial_export_and_follows_a_deletion(site):
    fleet = fleet_of(site, WEB, node_cluster="cluster.json")
    fleet.role("node").ok()
    before = fleet.saves()
    fleet_of(site, [], node_cluster="cluster.json")
    fleet.role("node").failed("The input lacks default/web", "-e nodenet_accept=default/web@")
    assert fleet.saves() == before
    site.end_pod()
    assert "LOSS" in fleet.role("node").ok().flat
    assert "default/web" not in str(fleet.saves())


@pytest.mark.slow
def test_the_pods_of_an_export_show_whether_an_endpoint_is_gone(site):
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "other", "namespace": "default"},
           "spec": {"nodeName": "node1"}, "status": {"phase": "Running", "podIP": OTHER_POD}}
    fleet_of(site, WEB, node_cluster="cluster.json").role("node").ok()
    fleet = fleet_of(site, [pod], node_cluster="cluster.json")
    fleet.role("node", "--check").failed("The input lacks default/web")
    fleet.role("node", "--check", node_refuse=[]).ok()
    fleet.role("node", "--check", "--limit=node1").ok()
    # Only a pod of another namespace at its address shows that the endpoint is gone.
    for namespace in ("other", "default"):
        pods = [running_pod(f"{namespace}/new", "node2", POD), running_pod("default/other", "node1", OTHER_POD)]
        run = fleet_of(site, pods, node_cluster="cluster.json").role("node", "--check")
        assert ("The input lacks default/web" in run.flat) == bool(run.code) == (namespace == "default")


@pytest.mark.slow
def test_a_list_of_the_api_shows_that_a_service_is_deleted_but_a_selection_does_not(site):
    fleet_of(site, WEB, node_cluster="cluster.json").role("node").ok()
    paths = {"/api/v1/services": ("v1", "Service"), "/api/v1/nodes": ("v1", "Node"),
             "/apis/discovery.k8s.io/v1/endpointslices": ("discovery.k8s.io/v1", "EndpointSlice")}
    with api_server({path: (*kind, [item for item in (*NODES, *OTHER) if item["kind"] == kind[1]])
                     for path, kind in paths.items()}) as server:
        api = {"host": server.host, "api_key": TOKEN, "kinds": [kind for _version, kind in paths.values()]}
        fleet = fleet_of(site, [], nodenet_cluster_api=api)
        fleet.playbook("plan", nodenet_select={"Service": "metadata.name != 'other'"},
                       nodenet_allow_empty=True).failed("The input lacks default/other, and")
        fleet.playbook("plan").ok()
    fleet.playbook("apply", nodenet_plan=str(site.folder / ".nodenet/plan.json"), nodenet_planned_input=True).ok()
    assert "default/web" not in str(fleet.saves())
