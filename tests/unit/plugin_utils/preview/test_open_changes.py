# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What is not evaluated gets a remark, unless it is known to be harmless."""

from __future__ import annotations

import copy

import pytest
import yaml
from support.drivers.proposals import BASE, compared, manifest, proposed, shop

CALICO = "crd.projectcalico.org/v1"
POLICY = manifest("NetworkPolicy", "shop", "networking.k8s.io/v1", spec={
    "podSelector": {}, "ingress": [{"from": [{"podSelector": {"matchLabels": {"role": "client"}}}]}]})
RELEASE = manifest("HelmRelease", "shop", "helm.toolkit.fluxcd.io/v2", spec={"values": {"password": "old"}})
SETTINGS = manifest("ConfigMap", "shop", data={"colour": "red"})
ALIAS = manifest("Service", "db", spec={"type": "ExternalName", "externalName": "db.example.com"})
BALANCED = shop(type="LoadBalancer")
POOL = manifest("IPPool", "pods", CALICO, spec={"cidr": "10.244.0.0/16", "vxlanMode": "Always", "natOutgoing": True})
SPARE = manifest("IPPool", "spare", CALICO, spec={**POOL["spec"], "cidr": "10.245.0.0/16"})
FELIX = manifest("FelixConfiguration", "default", CALICO, spec={"nftablesMode": "Auto"})
BGP = manifest("BGPConfiguration", "default", CALICO, spec={"serviceClusterIPs": [{"cidr": "10.96.0.0/12"}]})
PROXY = manifest("ConfigMap", "kube-proxy", metadata={"namespace": "kube-system"},
                 data={"config.conf": yaml.safe_dump({"mode": "ipvs", "ipvs": {"strictARP": True}})})
CONTAINER = ("spec", "template", "spec", "containers", 0)


def workload(name):
    return manifest("Deployment", name, "apps/v1", spec={"selector": {"matchLabels": {"app": name}}, "template": {
        "metadata": {"labels": {"app": name, "role": "client"}},
        "spec": {"containers": [{"name": "main", "image": "app:1", "readinessProbe": {"httpGet": {"port": 80}}}]}}})


def definition(name):
    return manifest("CustomResourceDefinition", name, "apiextensions.k8s.io/v1", spec={"scope": "Namespaced"})


def edited(item, *path_and_value):
    *path, last, value = path_and_value
    place = result = copy.deepcopy(item)
    for key in path:
        place = place[key] if isinstance(key, int) else place.setdefault(key, {})
    place[last] = value
    return result


def remarks(folder, base, head, others=()):
    """Return level and text of the remarks for a change of a cluster that runs the base."""
    items = [*BASE, manifest("ClusterInformation", "other", CALICO), *others]
    cluster = [item for item in proposed(folder, items, SETTINGS, *base).after
               if item["kind"] != "Pod" or item in items]
    return [(remark.level, f"{remark.text}. {remark.warning}")
            for remark in compared(folder, cluster, [SETTINGS, *base], [SETTINGS, *head]).remarks]


@pytest.mark.parametrize(("item", "edit"), [
    (edited(SETTINGS, "metadata", "name", "more"), ("data", "colour", "blue")),
    (manifest("Secret", "login"), ("stringData", "password", "new")),
    (manifest("Role", "shop", "rbac.authorization.k8s.io/v1"), ("rules", [{"verbs": ["get"]}])),
    (POLICY, ("metadata", "labels", "helm.sh/chart", "shop-2")),
    (definition("gauges.monitoring.example.org"), ("spec", "versions", [{"name": "v2"}])),
    (POOL, ("spec", "ipipMode", "Never")),
    (BGP, ("spec", "serviceExternalIPs", [{"cidr": "203.0.113.0/24"}])),
    (FELIX, ("spec", "natPortRange", "2000:3000")),
    (shop(), ("metadata", "annotations", "example.com/owner", "me")),
    (BALANCED, ("metadata", "labels", "app.kubernetes.io/version", "2")),
    (workload("cart"), (*CONTAINER, "image", "app:2")),
    (workload("calico-typha"), ("spec", "template", "metadata", "labels", "helm.sh/chart", "calico-2")),
])
def test_a_harmless_change_has_no_remark(item, edit, tmp_path):
    assert remarks(tmp_path, [item], [edited(item, *edit)]) == []


@pytest.mark.parametrize(("item", "edit", "words"), [
    (POLICY, ("spec", "ingress", 0, "from", 0, "namespaceSelector", {}), "namespaceSelector changes"),
    (RELEASE, ("spec", "values", "password", "hunter2"), "spec.values.password changes"),
    (manifest("IPAddressPool", "lan", "metallb.io/v1beta1"), ("spec", "addresses", ["192.0.2.8/29"]), "load balancers"),
    (manifest("Widget", "new", "example.com/v1"), ("spec", "size", 1), "spec.size changes"),
    (manifest("ConfigMap", "coredns"), ("data", "Corefile", "hunter2"), "a part of coredns"),
    (manifest("Namespace", "shop"), ("metadata", "labels", "team", "a"), "labels.team"),
    (BALANCED, ("metadata", "annotations", "example.com/pool", "hunter2"), "its load balancer"),
    (BALANCED, ("spec", "loadBalancerIP", "192.0.2.9"), "loadBalancerIP not set → 192.0.2.9"),
    (definition("ipaddresspools.metallb.io"), ("spec", "scope", "Cluster"), "a part of metallb"),
    (definition("httproutes.gateway.networking.k8s.io"), ("spec", "scope", "Cluster"), "of gateway.networking.k8s.io"),
    (ALIAS, ("spec", "externalName", "new.example.com"), "DNS"),
    (PROXY, ("data", "config.conf", "mode: ipvs"), "strictARP"),
    (POOL, ("spec", "vxlanMode", "CrossSubnet"), "vxlanMode Always → CrossSubnet"),
    (POOL, ("spec", "nodeSelector", "rack == '1'"), "nodeSelector"),
    (FELIX, ("spec", "vxlanPort", 4790), "vxlanPort not set → 4790"),
    (BGP, ("spec", "asNumber", 64513), "asNumber"),
    (BGP, ("spec", "serviceClusterIPs", [{"cidr": "10.96.0.0/16"}]), "10.96.0.0/12 is no longer advertised"),
    (workload("calico-typha"), (*CONTAINER, "image", "app:2"), "a part of calico"),
    (workload("cart"), (*CONTAINER, "readinessProbe", "httpGet", "port", 81), "readinessProbe"),
])
def test_any_other_change_is_unknown(item, edit, words, tmp_path):
    ((level, text),) = remarks(tmp_path, [item], [edited(item, *edit)])
    assert level == "unknown" and words in text and "hunter2" not in text


@pytest.mark.parametrize("item", [POLICY, RELEASE, BGP, PROXY, ALIAS, definition("gauges.example.org")],
                         ids=lambda item: item["kind"])
def test_a_deletion_is_unknown(item, tmp_path):
    assert [level for level, _text in remarks(tmp_path, [item], [])] == ["unknown"]


def test_a_policy_that_stays_names_a_label_that_changes(tmp_path):
    relabelled = edited(workload("cart"), "spec", "template", "metadata", "labels", "role", "buyer")
    assert remarks(tmp_path, [workload("cart")], [relabelled]) == []
    ((level, text),) = remarks(tmp_path, [POLICY, workload("cart")], [POLICY, relabelled])
    assert level == "unknown" and "role client → buyer" in text and "policy shop" in text


def labelled(**labels):
    return edited(workload("cart"), "spec", "template", "metadata", "labels", {"app": "cart", **labels})


def expression(operator, *values):
    return edited(POLICY, "spec", "podSelector", {"matchExpressions": [
        {"key": "tier", "operator": operator, "values": list(values)}]})


def calico_policy(selector):
    return manifest("NetworkPolicy", "shop", CALICO, spec={"selector": selector})


@pytest.mark.parametrize(("policy", "old", "new", "is_named"), [
    (expression("Exists"), {"tier": "web"}, {}, True),
    (expression("DoesNotExist"), {}, {"tier": "web"}, True),
    (calico_policy("!has(tier)"), {}, {"tier": "web"}, True),
    (calico_policy("tier starts with 'we'"), {"tier": "web"}, {"tier": "shop"}, True),
    (calico_policy("tier contains 'e'"), {"tier": "web"}, {"tier": "shop"}, True),
    (expression("Exists"), {"tier": "web"}, {"tier": "shop"}, False),
    (expression("In", "db"), {}, {"tier": "web"}, False),
    (calico_policy("has(zone)"), {}, {"tier": "web"}, False)])
def test_a_policy_can_select_by_a_label_without_naming_its_value(tmp_path, policy, old, new, is_named):
    found = remarks(tmp_path, [policy, labelled(**old)], [policy, labelled(**new)])
    assert [(level, "policy shop" in text) for level, text in found] == [("unknown", True)] * is_named


PLAIN = edited(POOL, "spec", "vxlanMode", "Never")
TYPE_BGP = manifest("ClusterInformation", "default", CALICO,
                    spec={"clusterType": "k8s,bgp", "calicoVersion": "v3.31.5"})
MESH, NO_MESH = (edited(BGP, "spec", "nodeToNodeMeshEnabled", value) for value in (True, False))
IPIP = edited(PLAIN, "spec", "ipipMode", "Always")


def calico_node(**container):
    return manifest("Pod", "calico-node-a", metadata={"namespace": "kube-system"},
                    spec={"hostNetwork": True, "containers": [{"name": "calico-node", **container}]})


BIRD = calico_node(readinessProbe={"exec": {"command": ["/bin/calico-node", "-felix-ready", "-bird-ready"]}})


@pytest.mark.parametrize(("base", "head", "others", "levels"), [
    ([POOL], [PLAIN], [], ["loss"]),
    ([POOL], [PLAIN], [TYPE_BGP, MESH], ["loss"]),
    ([POOL], [PLAIN], [BIRD], ["unknown"]),
    ([POOL], [PLAIN], [calico_node(env=[{"name": "CALICO_NETWORKING_BACKEND", "value": "bird"}])], ["unknown"]),
    ([POOL], [PLAIN], [calico_node(env=[{"name": "CALICO_NETWORKING_BACKEND", "value": "vxlan"}]), MESH], ["loss"]),
    ([POOL], [PLAIN], [BIRD, NO_MESH], ["loss"]),
    ([POOL], [PLAIN], [BIRD, edited(BGP, "spec", "programClusterRoutes", "Disabled")], ["loss"]),
    ([POOL], [PLAIN], [edited(FELIX, "spec", "programClusterRoutes", "Enabled")], ["unknown"]),
    ([IPIP], [PLAIN], [TYPE_BGP], ["unknown"]),
    ([IPIP], [PLAIN], [edited(TYPE_BGP, "spec", "calicoVersion", "v3.33.0")], ["loss"]),
    ([POOL], [PLAIN], [manifest("BGPPeer", "router", CALICO)], ["unknown"]),
    ([POOL], [PLAIN], [manifest("BGPPeer", "router", "metallb.io/v1beta2")], ["loss"]),
    ([POOL, SPARE], [POOL, edited(SPARE, "spec", "vxlanMode", "Never")], [], ["unknown"]),
    ([POOL, SPARE], [SPARE], [], ["loss"]),
    ([POOL, SPARE], [POOL], [], []),
    ([POOL], [POOL, SPARE], [], []),
    ([POOL], [POOL, edited(SPARE, "spec", "vxlanMode", "Never")], [], ["unknown"]),
    ([POOL], [edited(POOL, "metadata", "name", "renamed")], [], []),
    ([POOL], [edited(PLAIN, "metadata", "name", "renamed")], [], ["loss", "unknown"]),
])
def test_pods_lose_the_other_nodes_with_their_pool_or_its_tunnel(base, head, others, levels, tmp_path):
    assert [level for level, _text in remarks(tmp_path, base, head, others)] == levels
