# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A reference that worked before a change must still work after it."""

from __future__ import annotations

import pytest
from support.drivers.previews import previewed
from support.drivers.proposals import compared, manifest, proposed
from support.samples.running_workloads import LABELS, export, service, workload

GATEWAY, MONITORING = "gateway.networking.k8s.io/v1", "monitoring.coreos.com/v1"
PROXY = ("kube_nat_chains",)
CALLED = {"service": {"name": "shop", "namespace": "default", "port": 80}}


def shop(name="web", port=80, labels=None):
    item = service(ports=[{"name": name, "port": port, "targetPort": "http"}])
    return {**item, "metadata": {"name": "shop", "labels": {"team": "a"} if labels is None else labels}}


def ingress(name="shop", path="/", **port):
    return manifest("Ingress", "front", "networking.k8s.io/v1", spec={"rules": [{"http": {"paths": [
        {"path": path, "backend": {"service": {"name": name, "port": port or {"name": "web"}}}}]}}]})


def route(kind="HTTPRoute", **reference):
    return manifest(kind, "front", GATEWAY,
                    spec={"parentRefs": [{"name": "edge"}],
                          "rules": [{"backendRefs": [{"name": "shop", "port": 80, **reference}]}]})


def remarks(folder, base, head, others=()):
    items = [*export(shop(), workload()), *others]
    return [(remark.level, remark.key.kind, f"{remark.text}. {remark.warning}")
            for remark in compared(folder, items, base, head).remarks]


@pytest.mark.parametrize("referrer", [
    ingress(number=80), route(), route("TCPRoute"), route("GRPCRoute", namespace="default"),
    *(manifest(f"{kind}WebhookConfiguration", "check", "admissionregistration.k8s.io/v1",
               webhooks=[{"name": "one", "clientConfig": CALLED}]) for kind in ("Validating", "Mutating")),
    manifest("APIService", "v1.shop.example", "apiregistration.k8s.io/v1", spec=CALLED),
    manifest("CustomResourceDefinition", "carts.shop.example", "apiextensions.k8s.io/v1",
             spec={"conversion": {"webhook": {"clientConfig": CALLED}}})], ids=lambda item: item["kind"])
def test_an_unchanged_object_loses_its_port(tmp_path, referrer):
    assert remarks(tmp_path, [shop(), referrer], [shop(name="www"), referrer]) == []
    for in_manifests, in_cluster in (([referrer], []), ([], [referrer])):
        ((level, kind, text),) = remarks(tmp_path, [shop(), *in_manifests], [shop(port=81), *in_manifests], in_cluster)
        assert (level, kind) == ("loss", referrer["kind"]) and "default/shop has no port 80" in text


def test_a_renamed_port_is_refused_and_can_be_accepted(tmp_path):
    sides = {"items": export(shop(), workload()), "base": [shop(), ingress()], "head": [shop("www"), ingress()]}
    report = previewed(tmp_path, **sides, modules=PROXY)
    assert report["verdict"]["refused"]
    assert [entry["title"] for entry in report["entries"] if entry["loss"]] == ["Ingress default/front"]
    assert not previewed(tmp_path, **sides, modules=PROXY, accept=["default/shop"])["verdict"]["refused"]
    assert [remark.level for remark in proposed(tmp_path, sides["items"], *sides["head"]).remarks
            if "backend" in remark.text] == ["loss"]


RELEASE = manifest("HelmRelease", "cart", "helm.toolkit.fluxcd.io/v2")


@pytest.mark.parametrize(("base", "head", "levels"), [
    ([shop(), ingress()], [shop("www"), ingress(name="shop", number=80)], []),
    ([shop(), ingress()], [shop(), ingress(name="shpo")], ["loss"]),
    ([shop(), ingress()], [shop(), ingress(name="cart"), RELEASE], ["unknown"]),
    ([shop(), ingress(name="gone")], [shop("www"), ingress(name="gone")], []),
    ([shop()], [shop("www"), ingress()], []),
    ([shop(), route(weight=0)], [shop(port=81), route(weight=0)], []),
    ([shop(), route(kind="UDPRoute")], [shop(port=81), route(kind="UDPRoute")], []),
    ([shop(), workload(), ingress()], [shop(), ingress()], ["loss"])])
def test_only_what_worked_can_break(tmp_path, base, head, levels):
    assert [level for level, _kind, text in remarks(tmp_path, base, head) if "its backend" in text] == levels


SERVICE_MONITOR = manifest("ServiceMonitor", "shop", MONITORING, spec={
    "selector": {"matchLabels": {"team": "a"}}, "endpoints": [{"port": "web"}]})
POD_MONITOR = manifest("PodMonitor", "shop", MONITORING, spec={
    "selector": {"matchLabels": {"role": "x"}}, "podMetricsEndpoints": [{"port": "metrics"}]})
SCRAPED = workload(labels={**LABELS, "role": "x"}, ports={"http": 8080, "metrics": 9090})


@pytest.mark.parametrize(("monitor", "head", "is_lost"), [
    (SERVICE_MONITOR, [shop("www"), SCRAPED], True),
    (SERVICE_MONITOR, [shop(labels={"team": "a", "more": "b"}), SCRAPED], False),
    (POD_MONITOR, [shop(), workload(ports={"http": 8080, "metrics": 9090})], True),
    (POD_MONITOR, [shop(), workload(labels={**LABELS, "role": "x"})], True),
    (POD_MONITOR, [shop(), {**SCRAPED, "spec": {**SCRAPED["spec"], "replicas": 1}}], False)])
def test_a_monitor_that_loses_its_target_is_a_warning(tmp_path, monitor, head, is_lost):
    items = [{**item, "metadata": {**item["metadata"], "labels": {"team": "a"}}} if item["kind"] == "Service" else item
             for item in export(shop(), SCRAPED)]
    proposal = compared(tmp_path, items, [shop(), SCRAPED, monitor], [*head, monitor])
    assert [(remark.level, remark.key.kind) for remark in proposal.remarks] == [("warning", monitor["kind"])] * is_lost


def renamed(item, name):
    return {**item, "metadata": {**item["metadata"], "name": name}}


TEAM_B = {**SERVICE_MONITOR, "spec": {**SERVICE_MONITOR["spec"], "selector": {"matchLabels": {"team": "b"}}}}


@pytest.mark.parametrize(("head", "levels"), [
    ([shop(labels={}), SERVICE_MONITOR], ["unknown"]),
    ([shop(labels={}), renamed(SERVICE_MONITOR, "next")], ["unknown"]),
    ([renamed(shop(labels={}), "next"), SERVICE_MONITOR], ["unknown"]),
    ([renamed(shop(), "next"), SERVICE_MONITOR], []), ([shop(labels={"team": "b"}), TEAM_B], []),
    ([shop(labels={"team": "b"}), renamed(TEAM_B, "next")], []), ([shop(labels={})], [])])
def test_a_service_that_loses_the_label_of_its_monitor_is_unknown(tmp_path, head, levels):
    items = [{**item, "metadata": {**item["metadata"], "labels": {"team": "a"}}} if item["kind"] == "Service" else item
             for item in export(shop(), workload())]
    proposal = compared(tmp_path, items, [shop(), SERVICE_MONITOR], head)
    assert [remark.level for remark in proposal.remarks if remark.key.kind == "ServiceMonitor"] == levels


def webhook(name="check", failure="Fail", port=80):
    return manifest("ValidatingWebhookConfiguration", name, "admissionregistration.k8s.io/v1", webhooks=[
        {"name": "one", "failurePolicy": failure, "clientConfig": {"service": {**CALLED["service"], "port": port}}}])


@pytest.mark.parametrize(("old", "new", "levels"), [
    (webhook(failure="Ignore"), webhook(failure="Ignore", port=81), ["warning"]),
    (webhook(failure="Ignore", port=81), webhook(port=81), ["loss"]),
    (webhook(), webhook("next", port=81), ["loss"]), (webhook(), webhook("next"), [])])
def test_only_a_required_webhook_fails_requests(tmp_path, old, new, levels):
    assert [level for level, _kind, text in remarks(tmp_path, [old], [new]) if "its backend" in text] == levels


def policy(namespace="default", kind="NetworkPolicy", version="networking.k8s.io/v1", **spec):
    return manifest(kind, "guard", version, {"namespace": namespace}, spec=spec)


def allowing(port, direction="ingress", **more):
    return policy(podSelector={"matchLabels": {"app": "shop"}}, **{direction: [{"ports": [{"port": port, **more}]}]})


ROLE = {"matchLabels": {"role": "x"}}
RELABELLED = workload(labels={**LABELS, "role": "y"}, ports={"http": 8080, "metrics": 9090})
MOVED = workload(labels={**LABELS, "role": "x"}, ports={"http": 8081, "metrics": 9090})


@pytest.mark.parametrize(("guard", "head", "is_open"), [
    (policy(podSelector=ROLE), RELABELLED, True),
    (policy("other", podSelector=ROLE), RELABELLED, False),
    (policy(podSelector={"matchLabels": {"role": "x", "app": "cart"}}), RELABELLED, False),
    (policy(podSelector={"matchExpressions": [{"key": "role", "operator": "In", "values": ["x", "y"]}]}), RELABELLED,
     False),
    (policy("other", ingress=[{"from": [{"podSelector": ROLE, "namespaceSelector": {}}]}]), RELABELLED, True),
    (policy("other", ingress=[{"from": [{"podSelector": ROLE, "namespaceSelector": {
        "matchLabels": {"kubernetes.io/metadata.name": "third"}}}]}]), RELABELLED, False),
    (policy("other", "CiliumNetworkPolicy", "cilium.io/v2", egress=[{"toEndpoints": [{"matchLabels": {
        "k8s:role": "x", "k8s:io.kubernetes.pod.namespace": "default"}}]}]), RELABELLED, True),
    (policy(version="projectcalico.org/v3", selector="role in {'x', 'y'}"), RELABELLED, False),
    (policy(version="projectcalico.org/v3", selector="role = x"), RELABELLED, True),
    (allowing(8080), MOVED, True), (allowing("http"), MOVED, False), (allowing(8000, endPort=8100), MOVED, False),
    (allowing(8080, "egress"), MOVED, False),
    (policy(egress=[{"to": [{"podSelector": ROLE}], "ports": [{"port": 8080}]}]), MOVED, True)])
def test_a_policy_counts_if_it_treats_the_pods_differently(tmp_path, guard, head, is_open):
    proposal = compared(tmp_path, export(shop(), SCRAPED), [shop(), SCRAPED, guard], [shop(), head, guard])
    assert [remark.level for remark in proposal.remarks if "policy guard" in remark.warning] == ["unknown"] * is_open


FRONT = service(selector={"tier": "front"})
WEB = workload(name="web", labels={"app": "web", "tier": "front"})


@pytest.mark.parametrize(("head", "is_open"), [
    ([FRONT, WEB], True), ([FRONT, SCRAPED, WEB], True), ([FRONT, renamed(SCRAPED, "web")], False),
    ([FRONT, renamed(MOVED, "web")], True), ([service(selector={"tier": "front"}, target="metrics"), SCRAPED], True),
    ([service(selector={"tier": "front"}, target=8080), SCRAPED], False),
    ([service(selector={"app": "cart"}), SCRAPED], True),
    ([FRONT, {**SCRAPED, "spec": {**SCRAPED["spec"], "replicas": 5}}], False)])
@pytest.mark.parametrize("is_exported", [False, True])
def test_the_pods_behind_a_service_must_keep_their_policies(tmp_path, head, is_open, is_exported):
    guards = [allowing(8080)]
    items = [*export(FRONT, SCRAPED, workload(name="cart", labels={"app": "cart"})), *guards * is_exported]
    guards *= not is_exported
    proposal = compared(tmp_path, items, [FRONT, SCRAPED, *guards], [*head, *guards])
    assert [(remark.level, remark.subjects) for remark in proposal.remarks
            if "policy guard" in remark.warning] == [("unknown", ("default/shop",))] * is_open


@pytest.mark.parametrize(("old", "new", "target", "level"), [
    ({"http": 8080}, {"http": 8080}, 8008, "unknown"), ({"http": 8080}, {"http": 8081}, 8080, "unknown"),
    ({"http": 8080}, {}, 8080, "unknown"), ({}, {"other": 9090}, 8080, "warning")])
def test_a_target_port_that_is_no_longer_declared_is_unknown(tmp_path, old, new, target, level):
    base = [service(target=8080), workload(ports=old)]
    proposal = compared(tmp_path, export(*base), base, [service(target=target), workload(ports=new)])
    assert [remark.level for remark in proposal.remarks if "do not declare" in remark.warning] == [level]


def test_a_template_that_leaves_its_selector_is_rejected_and_the_service_is_lost(tmp_path):
    base, labels = [service(), workload()], {"app": "store", "tier": "front"}
    head = [service(selector=labels), workload(labels=labels, selector={"matchLabels": {"app": "shop"}})]
    (entry,) = previewed(tmp_path, export(*base), head, base)["entries"]
    assert entry["loss"] and "the API server rejects Deployment default/shop" in str(entry["warnings"])


def test_equal_warnings_share_a_line(tmp_path):
    def applications(image):
        return [item for name in "abcdefgh" for item in (
            service(name, {"app": name}), workload(name=name, labels={"app": name}, image=image,
                                                   strategy={"type": "Recreate"}))]

    report = previewed(tmp_path, export(*applications("app:1")), applications("app:2"), applications("app:1"))
    (entry,) = report["entries"]
    assert "Recreate" in entry["change"] and len(entry["names"]) == 8 and entry["title"].endswith("and 2 more")
