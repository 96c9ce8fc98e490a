# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Where the tools differ, a proposal has the worst result. ``tests/live`` compares that with the real tools."""

from __future__ import annotations

import json
from functools import partial

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from support.drivers.proposals import BASE, compared, manifest, named, proposed, shop, targets

LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
HTTP, HTTPS = {"name": "http", "port": 80, "targetPort": "http"}, {"name": "https", "port": 443, "targetPort": "http"}
TCP, UDP = {"name": "tcp", "port": 53}, {"name": "udp", "port": 53, "protocol": "UDP"}
HELM = "Helm's client-side apply"
CLIENT_SIDE, SERVER_SIDE = f"kubectl apply or {HELM}", "server-side apply"
V1 = "crd.projectcalico.org/v1"


@pytest.fixture
def preview(tmp_path):
    return partial(proposed, tmp_path)


def owner(operation, *fields, ports=(), annotation=None, name="any"):
    """Return an entry of managedFields."""
    spec = {f"f:{field}": {} for field in fields}
    if ports:
        spec["f:ports"] = {
            "k:" + json.dumps({"port": port["port"], "protocol": port.get("protocol", "TCP")}): dict.fromkeys(
                (".", "f:name", "f:port", "f:protocol", "f:targetPort"), {}) for port in ports}
    metadata = {"f:metadata": {"f:annotations": {f"f:{annotation}": {}}}} if annotation else {}
    return {"manager": name, "operation": operation, "fieldsV1": {"f:spec": spec, **metadata}}


def running(preview, service, *owners, recorded=None):
    """Return a cluster with a Service, its owners, and the manifest in kubectl's annotation."""
    items = preview(BASE, service).after
    named(items)["metadata"].update(uid="1", managedFields=list(owners),
                                    annotations={LAST_APPLIED: json.dumps(recorded)} if recorded else {})
    return items


def ports_of(proposal):
    return [port["name"] for port in named(proposal.after)["spec"]["ports"]]


def warnings(proposal, level):
    return [remark.warning for remark in proposal.remarks if remark.level == level]


@pytest.mark.parametrize("operation", ["Apply", "Update"])
@pytest.mark.parametrize("name", ["helm", "flux", "kubectl-create"])
def test_managed_fields_replace_the_annotation_whatever_the_name(preview, name, operation):
    cluster = running(preview, shop(type="NodePort", sessionAffinity="ClientIP"),
                      owner(operation, "sessionAffinity", "selector", ports=[HTTP], name=name))
    proposal = preview(cluster, shop(ports=[HTTPS]))
    spec = named(proposal.after)["spec"]
    assert (spec["type"], spec["sessionAffinity"], ports_of(proposal)) == ("NodePort", "None", ["https"])


@pytest.mark.parametrize("has_base", [False, True])
def test_removing_one_protocol_loses_the_other(tmp_path, preview, has_base):
    old, new = shop(ports=[UDP, TCP, HTTP]), shop(ports=[UDP, HTTP])
    cluster = running(preview, old, owner("Apply", "selector", ports=[UDP, TCP, HTTP]))
    proposal = compared(tmp_path, cluster, [old], [new]) if has_base else preview(cluster, new)
    assert ports_of(proposal) == ["http"]
    assert warnings(proposal, "loss") == [f"With {CLIENT_SIDE}, clients of Service default/shop fail on port 53/UDP"]


def test_a_second_protocol_that_kubectl_ignores_is_a_warning(preview):
    tcp = {**TCP, "protocol": "TCP", "targetPort": 8080}
    proposal = preview(preview(BASE, shop(ports=[tcp])).after, shop(ports=[tcp, {**UDP, "targetPort": 8080}]))
    (remark,) = proposal.remarks
    assert (ports_of(proposal), remark.level) == (["tcp"], "warning")
    assert remark.warning.startswith(f"With {CLIENT_SIDE}, port 53/UDP") and "--server-side" in remark.warning


@pytest.mark.parametrize("ports", [[UDP, TCP], [TCP, UDP]])
def test_defaults_in_managed_fields_are_no_removal(preview, ports):
    cluster = running(preview, shop(ports=ports), owner("Update", "selector", ports=[TCP, UDP]))
    proposal = preview(cluster, shop(ports=ports))
    assert (proposal.changes[0].action, proposal.remarks, proposal.notes) == ("unchanged", [], [])


def test_an_empty_value_of_the_selector_matches_no_pod(preview):
    empty = shop(selector={"app": "shop", "track": None})
    changed, created = preview(preview(BASE, shop()).after, empty), preview(BASE, empty)
    assert targets(changed.after) == targets(created.after) == []
    assert warnings(changed, "loss") == [f"With {SERVER_SIDE}, clients of Service default/shop fail on port 80/TCP"]
    assert warnings(created, "loss") == []
    assert f"With {HELM} or {SERVER_SIDE}, ports" in warnings(created, "warning")[-1]


@pytest.mark.parametrize(("tool", "newer"), [
    (SERVER_SIDE, owner("Apply", "selector", ports=[HTTP, HTTPS])),
    (HELM, owner("Update", ports=[HTTPS], annotation="meta.helm.sh/release-name"))])
def test_a_stale_annotation_hides_no_loss(preview, tool, newer):
    cluster = running(preview, shop(ports=[HTTP, HTTPS]), owner("Update", "selector", annotation=LAST_APPLIED), newer,
                      recorded=shop())
    proposal = preview(cluster, shop())
    assert ports_of(proposal) == ["http"]
    assert warnings(proposal, "loss") == [f"With {tool}, clients of Service default/shop fail on port 443/TCP"]


def test_each_tool_s_own_loss_is_named(preview):
    cluster = running(preview, shop(ports=[HTTP, HTTPS], externalIPs=["192.0.2.1"]),
                      owner("Apply", "selector", ports=[HTTP, HTTPS]), recorded=shop(externalIPs=["192.0.2.1"]))
    client_side, server_side = warnings(preview(cluster, shop()), "loss")
    assert CLIENT_SIDE in client_side and "port 80/TCP of 192.0.2.1" in client_side
    assert server_side == f"With {SERVER_SIDE}, clients of Service default/shop fail on port 443/TCP"


@pytest.mark.parametrize("operation", ["Apply", "Update"])
def test_what_another_program_has_added_is_no_loss(preview, operation):
    cluster = running(preview, shop(ports=[HTTP, HTTPS], externalIPs=["192.0.2.1"]),
                      owner("Update", "selector", ports=[HTTP], annotation=LAST_APPLIED),
                      owner(operation, "externalIPs", ports=[HTTPS]), recorded=shop())
    proposal = preview(cluster, shop(sessionAffinity="ClientIP"))
    assert (ports_of(proposal), proposal.remarks) == (["http", "https"], [])


def test_a_key_of_another_owner_stays_in_the_selector(tmp_path, preview):
    cluster = running(preview, shop(selector={"app": "shop", "hash": "1"}))
    for name in ("shop-1", "shop-2"):
        pod = named(cluster, name, "Pod")
        cluster[cluster.index(pod)] = {**pod, "metadata": {**pod["metadata"], "labels": {"app": "shop", "hash": "1"}}}
    proposal = compared(tmp_path, cluster, [shop()], [shop(selector={"app": "next"})])
    assert warnings(proposal, "loss") == [f"With {CLIENT_SIDE}, clients of Service default/shop fail on port 80/TCP"]


def test_a_rejection_of_one_tool_is_a_warning(tmp_path, preview):
    cluster = running(preview, shop(), owner("Apply", "selector", ports=[HTTP]), owner("Apply", ports=[HTTP]))
    proposal = compared(tmp_path, cluster, [shop()], [shop(ports=[{**HTTP, "port": 81}])])
    assert [port["port"] for port in named(proposal.after)["spec"]["ports"]] == [81]
    assert warnings(proposal, "warning") == [
        f"With {SERVER_SIDE}, the API server rejects Service default/shop: spec.ports[1].name: http is also in another "
        "port"]


def test_a_kept_protocol_is_named(preview):
    proposal = preview(running(preview, shop(ports=[UDP, TCP])), shop(ports=[UDP]))
    assert "keeps what the manifest lacks: spec.ports[53/TCP]." in warnings(proposal, "unknown")[0]


@pytest.mark.parametrize(("annotation", "is_removed"), [("meta.helm.sh/release-name", True), (None, False)])
def test_only_a_release_loses_the_fields_of_its_creator(preview, annotation, is_removed):
    pool = manifest("IPPool", "pods", V1, spec={"cidr": "10.244.0.0/16"})
    live = manifest("IPPool", "pods", V1, spec={**pool["spec"], "natOutgoing": True}, metadata={
        "managedFields": [owner("Update", "cidr", "natOutgoing", annotation=annotation)]})
    assert ("natOutgoing" not in named(preview([*BASE, live], pool).after, "pods", "IPPool")["spec"]) == is_removed


def test_other_kinds_show_the_larger_change_and_name_the_rest(preview):
    pool = manifest("IPPool", "pods", V1, spec={"cidr": "10.244.0.0/16"})
    recorded = json.dumps({"spec": {"natOutgoing": True, "disabled": True}})
    live = manifest("IPPool", "pods", V1, {"managedFields": [owner("Apply", "cidr", "disableBGPExport")],
                                           "annotations": {LAST_APPLIED: recorded}},
                    spec={**pool["spec"], "natOutgoing": True, "disabled": True, "disableBGPExport": True})
    proposal = preview([*BASE, live], pool)
    assert named(proposal.after, "pods", "IPPool")["spec"] == {**pool["spec"], "disableBGPExport": True}
    assert any(f"With {SERVER_SIDE}, IPPool pods also changes in spec.disableBGPExport" in warning
               for warning in warnings(proposal, "unknown"))


def test_a_load_balancer_cannot_get_a_class(preview):
    cluster, changed = running(preview, shop(type="LoadBalancer")), shop(type="LoadBalancer", loadBalancerClass="a/b")
    with pytest.raises(ClusterFileError, match="spec.loadBalancerClass: cannot change from no value"):
        preview(cluster, changed)
    # An archive has neither uid nor class.
    del named(cluster)["metadata"]["uid"]
    assert preview(cluster, changed).changes[0].action == "changed"
