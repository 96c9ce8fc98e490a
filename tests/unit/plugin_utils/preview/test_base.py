# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The head is compared with the base."""

from __future__ import annotations

import json
from functools import partial

import pytest
import yaml
from ansible.errors import AnsibleActionFail
from ansible.template import Templar
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.preview_variables import manifest_sources
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import Variables
from ansible_collections.metal.nodenet.plugins.plugin_utils.preview.manifests.documents import read_documents
from ansible_collections.metal.nodenet.plugins.plugin_utils.preview.proposal.proposal import propose, read_manifests
from support.drivers.proposals import BASE, compared, manifest, named, proposed, shop

HTTP, HTTPS = {"name": "http", "port": 80, "targetPort": "http"}, {"name": "https", "port": 443, "targetPort": "http"}
SHOP, CART = shop(ports=[HTTP, HTTPS]), shop("cart")
POLICY = manifest("NetworkPolicy", "deny", "networking.k8s.io/v1", spec={"podSelector": {}})
ODD = [shop("odd", ports=[{"port": "eighty"}]), manifest("service", "typo"),
       {"kind": "Service", "metadata": {"name": "without-version"}}]


@pytest.fixture
def cluster(tmp_path):
    """It has no record of an earlier apply."""
    items = proposed(tmp_path, BASE, SHOP, CART).after
    for name in ("shop", "cart"):
        del named(items, name)["metadata"]["annotations"]
    return items


@pytest.fixture
def change(tmp_path, cluster):
    return partial(compared, tmp_path, cluster)


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


def actions(proposal):
    return {change.name: change.action for change in proposal.changes}


def warnings(proposal):
    return " ".join(remark.warning for remark in proposal.remarks)


def test_equal_objects_give_nothing_however_they_are_written(tmp_path, cluster):
    issuer = manifest("ClusterIssuer", "ca", "cert-manager.io/v1")
    drifted, absent = shop("cart", selector={"app": "other"}), shop("absent")
    with_namespace = [{**item, "metadata": {**item["metadata"], "namespace": "default"}} for item in (SHOP, issuer)]
    write(tmp_path, {
        "base/all.yml": yaml.safe_dump_all([SHOP, issuer, drifted, absent, POLICY, *ODD], sort_keys=False),
        "head/a/list.json": json.dumps({"apiVersion": "v1", "kind": "List", "items": [POLICY, *with_namespace]}),
        "head/rest.yaml": "# a comment\n" + yaml.safe_dump_all([*ODD, absent, drifted], default_flow_style=True)})
    proposal = propose(cluster, read_manifests([str(tmp_path / "head")], [], base=[str(tmp_path / "base")]))
    assert proposal == (cluster, cluster, [], {}, [], [], [])


def test_the_base_is_the_previous_manifest(change):
    proposal = change([SHOP, CART], [shop(ports=[HTTP]), CART])
    assert [port["port"] for port in named(proposal.after)["spec"]["ports"]] == [80]
    assert (actions(proposal), proposal.remarks) == ({"shop": "changed"}, [])


def test_what_neither_side_has_stays(change):
    proposal = change([shop(ports=[HTTP])], [shop(ports=[HTTP], sessionAffinity="ClientIP")])
    assert [port["port"] for port in named(proposal.after)["spec"]["ports"]] == [80, 443]


def test_what_the_head_lacks_is_deleted(change):
    proposal = change([SHOP, CART, POLICY], [CART, shop("web")])
    assert actions(proposal) == {"shop": "deleted", "web": "created"}
    assert [title.partition(" (")[0] for title in proposal.not_evaluated] == ["NetworkPolicy default/deny"]


def test_kinds_of_one_name_in_two_groups_are_two_objects(change):
    knative = manifest("Service", "shop", "serving.knative.dev/v1")
    assert actions(change([SHOP, knative], [knative])) == {"shop": "deleted"}
    assert actions(change([SHOP, knative], [SHOP])) == {}


@pytest.mark.parametrize("spec", [{"ports": [{"port": [80]}, {"port": 80, "protocol": {}}, 1]}, {"ports": 1}, "text"])
def test_a_mistake_in_the_base_does_not_stop_its_correction(change, spec):
    proposal = change([{**SHOP, "spec": spec}, *ODD], [shop(ports=[HTTP, HTTPS], sessionAffinity="ClientIP")])
    assert actions(proposal) == {"odd": "unchanged", "shop": "changed"}


def test_one_side_can_be_empty(change):
    assert actions(change([SHOP], [])) == {"shop": "deleted"}
    first = change([], [shop("web")])
    assert actions(first) == {"web": "created"} and "base.yml has no manifest, so it counts as empty" in first.notes[0]
    with pytest.raises(ClusterFileError, match="head.yml has no manifest"):
        change([], [])


@pytest.mark.parametrize(("head", "base"), [(["gone"], ["old/shop"]), (["shop/", "cart"], ["old/shop", "old/cart"])])
def test_a_deleted_directory_deletes_its_objects(tmp_path, monkeypatch, cluster, head, base):
    write(tmp_path, {"old/shop/a.yml": json.dumps(SHOP), "old/cart/a.yml": json.dumps(CART),
                     "cart/a.yml": json.dumps(CART)})
    monkeypatch.chdir(tmp_path)
    proposal = propose(cluster, read_manifests(head, [], base=base))
    assert actions(proposal) == {"shop": "deleted"} and f"{head[0]} does not exist" in proposal.notes[0]


@pytest.mark.parametrize(("head", "base"), [(["typo"], []), (["cart", "typo"], ["old/cart"])])
def test_a_mistyped_path_of_the_head_is_an_error(tmp_path, monkeypatch, head, base):
    write(tmp_path, {"old/cart/a.yml": json.dumps(CART), "cart/a.yml": json.dumps(CART)})
    monkeypatch.chdir(tmp_path)
    with pytest.raises(ClusterFileError, match="typo cannot be read"):
        read_manifests(head, [], base=base)


@pytest.mark.parametrize(("base", "message"), [
    ("missing", "missing does not exist. .* give an empty file"), ("error.yml", "error.yml has no manifest"),
    ("head/old", "is inside .*head"), ("remote", "remote has no manifest")])
def test_a_base_is_never_empty_by_mistake(tmp_path, base, message):
    write(tmp_path, {"head/shop.yml": json.dumps(SHOP), "head/old/cart.yml": json.dumps(CART),
                     "error.yml": "Error: chart not found", "remote/kustomization.yaml": "resources: [../head]"})
    with pytest.raises(ClusterFileError, match=message):
        read_manifests([str(tmp_path / "head")], [], base=[str(tmp_path / base)])


@pytest.mark.parametrize(("variables", "message"), [
    ({"nodenet_proposed_base": "a", "nodenet_proposed_deletions": "b"}, "_base is set, but nodenet_proposed is not"),
    ({"nodenet_proposed_namespace": "store"}, "_namespace is set, but nodenet_proposed is not"),
    ({"nodenet_proposed": "a", "nodenet_proposed_base": ""}, "_base is an empty string")])
def test_variables_that_would_be_ignored(variables, message):
    with pytest.raises((ValueError, AnsibleActionFail), match=message):
        manifest_sources(Variables(variables, Templar(None, variables)))


def test_a_deletion_replaces_an_object_that_is_equal_on_both_sides(tmp_path, cluster):
    write(tmp_path, {"shop.yml": json.dumps(SHOP)})
    paths = [str(tmp_path / "shop.yml")]
    assert [change.action for change in propose(cluster, read_manifests(paths, paths, base=paths)).changes] == [
        "deleted", "created"]


def test_a_changed_node_that_the_cluster_lacks_is_open(change):
    (remark,) = change([manifest("Node", "new")], [manifest("Node", "new", spec={"podCIDR": "10.244.9.0/24"})]).remarks
    assert (remark.level, remark.text) == ("unknown", "is in the base, but not among the cluster's objects")


def test_a_service_in_another_namespace_is_named(change):
    head = [SHOP, POLICY]
    assert "no Service store/shop, but default/shop" in warnings(change([SHOP], head, assumed_namespace="store"))
    assert "default/shop" in warnings(change([], head, assumed_namespace="store"))
    assert "default/shop" not in warnings(change([], head, namespace="store"))
    assert change(head, head, assumed_namespace="store").remarks == []


@pytest.mark.parametrize("annotation", [{"helm.sh/resource-policy": "keep"}, {"helm.sh/hook": "post-install"}])
def test_what_only_helm_keeps_is_deleted(change, annotation):
    proposal = change([shop(metadata={"annotations": annotation}), CART], [CART])
    assert actions(proposal) == {"shop": "deleted"} and "Helm keeps it" in warnings(proposal)


def test_hooks(change):
    test = manifest("Pod", "test", metadata={"labels": {"app": "shop"}, "annotations": {"helm.sh/hook": "test"}})
    for base, head in (([SHOP], [SHOP, test]), ([SHOP, test], [SHOP])):
        proposal = change(base, head)
        assert (proposal.changes, proposal.not_evaluated, proposal.remarks) == ([], [], [])
    hook = shop("cart", {"annotations": {"helm.sh/hook": "post-install"}})
    assert "Helm deletes Service default/cart" in warnings(change([CART], [hook]))


@pytest.mark.parametrize("path", ["app", "app/prod/patches/a.yml"])
@pytest.mark.parametrize("patches", ["patches: [{path: patches/a.yml}]", "patchesStrategicMerge: [./patches/a.yml]"])
def test_a_patch_of_kustomize_is_no_manifest(tmp_path, monkeypatch, path, patches):
    monkeypatch.chdir(tmp_path)
    write(tmp_path, {"app/base/shop.yml": json.dumps(SHOP), "app/prod/kustomization.yaml": patches,
                     "app/prod/patches/a.yml": json.dumps(manifest("Deployment", "shop", "apps/v1"))})
    with pytest.raises(ClusterFileError, match="a.yml is no manifest, .*: kustomize build app/prod$"):
        read_manifests([path], [])


@pytest.mark.parametrize(("old", "new", "head", "is_open"), [
    ("resources: [a.yml]", "resources: [a.yml]", shop(), False), ("resources: [a.yml]", "resources: []", SHOP, True),
    ("namePrefix: a", "namePrefix: a", SHOP, False), ("namePrefix: a", "namePrefix: a", shop(), True),
    ("resources: [a.yml]", "{% if", SHOP, True)])
def test_a_kustomization_that_can_have_an_effect_is_open(tmp_path, old, new, head, is_open):
    write(tmp_path, {"base/kustomization.yaml": old, "base/a.yml": json.dumps(SHOP),
                     "head/kustomization.yaml": new, "head/a.yml": json.dumps(head)})
    remarks = read_manifests([str(tmp_path / "head")], [], base=[str(tmp_path / "base")]).remarks
    assert [remark.level for remark in remarks if "kustomize build" in remark.warning] == ["unknown"] * is_open


@pytest.mark.parametrize("text", [
    "a: |\n  one\n  ---\n---\nb: |+\n  two\n\n--- {c: 1}\n...\n---\r\nd: 1\r\n----: 2", "%YAML 1.1\n---\na: 1\n",
    "a: &x [1]\nb: *x\n---\nc: 1\n"])
def test_documents_that_are_parsed_one_by_one_are_those_of_the_file(tmp_path, text):
    (tmp_path / "a.yml").write_text(text)
    assert read_documents(str(tmp_path / "a.yml")) == list(yaml.safe_load_all(text))


def test_an_error_has_the_line_in_the_file(tmp_path):
    (tmp_path / "a.yml").write_text("a: 1\n---\nb: 1\n---\nc: d: e\n")
    with pytest.raises(ClusterFileError, match="line 5"):
        read_documents(str(tmp_path / "a.yml"))


def test_the_deletion_of_a_kind_that_was_not_read_is_open(change):
    pool = manifest("IPPool", "pods", "projectcalico.org/v3", spec={"cidr": "10.244.0.0/16"})
    proposal = change([SHOP, pool, manifest("Namespace", "empty")], [SHOP])
    assert [(remark.level, remark.key.kind) for remark in proposal.remarks] == [("unknown", "IPPool")]
