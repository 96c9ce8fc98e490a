# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Manifests are read as people keep them, and mistakes are named with file, object and field."""

from __future__ import annotations

import json

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.plugin_utils.preview.proposal.proposal import propose, read_manifests
from support.drivers.proposals import BASE, manifest, shop

SHOP = yaml.safe_dump(shop())
SECRET = "apiVersion: v1\nkind: Secret\nmetadata: {name: db}\nstringData:\n  word: %s\n"


def read(folder, files, **options):
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content if isinstance(content, bytes) else content.encode())
    return read_manifests([str(folder)], [], **options)


@pytest.mark.parametrize("content", [
    SHOP, f"---\n# Source: chart/templates/empty.yaml\n---\n{SHOP}---\n", f"Pulled: chart:1\nDigest: x\n---\n{SHOP}",
    json.dumps(shop(), indent="\t"), json.dumps([shop()]), SHOP.replace("\n", "\r\n").encode("utf-16"),
    json.dumps({"apiVersion": "v1", "kind": "List", "items": [shop()]}), f"kind: Service\n{SHOP}",
    json.dumps({"apiVersion": "v1", "kind": "ServiceList", "items": [{"metadata": {"name": "shop"}}]}),
    '{"apiVersion": v1, kind: Service, metadata: {name: shop}}'])
def test_forms_of_a_file(tmp_path, content):
    manifests = read(tmp_path, {"a/b/shop.YAML": content}, namespace="store")
    assert [applied.key for applied in manifests.applied] == [("Service", "store", "shop")]
    assert (manifests.kinds, manifests.needs_pods) == ({"Service"}, True)


def test_each_other_file_is_named(tmp_path):
    others = {"README.md": "kind: x", "values.yaml": "kind: Deployment", "Chart.yaml": "apiVersion: v2\nname: a",
              "kustomization.yaml": "resources: []", ".hidden/a.yml": SHOP, "empty.yml": "", "site.yml": "a: !b c",
              **{f"{number}.txt": "" for number in range(12)}}
    manifests = read(tmp_path, {"shop.yml": SHOP, **others})
    assert len(manifests.applied) == 1
    assert [name for name in others if name.partition("/")[0] not in " ".join(manifests.notes)] == []


def test_other_kinds_are_listed_without_their_content(tmp_path):
    others = [manifest("Deployment", "web", "apps/v1"), manifest("Service", "fn", "serving.knative.dev/v1"),
              manifest("ConfigMap", "app", data={"word": "hunter2"}), manifest("Namespace", "store")]
    manifests = read(tmp_path, {"a.yml": yaml.safe_dump_all(others) + "---\n" + SECRET % "hunter2"})
    proposal = propose(BASE, manifests)
    assert [title.removesuffix(f" ({tmp_path}/a.yml)") for title in proposal.not_evaluated] == [
        "Deployment default/web", "Service default/fn", "ConfigMap default/app", "Namespace store", "Secret default/db"]
    assert "hunter2" not in repr((manifests, proposal))
    assert not manifests.needs_pods


@pytest.mark.parametrize("content", [
    *(SECRET % value for value in ("*hunter2", "!hunter2 a", "!!int hunter2", "{{ hunter2 }}", '"hunter2', "@hunter2",
                                   "hunter2: a", "{[hunter2]: a}", "hunter2\x01", "!hunter2!a b")),
    '{"kind": "Secret", "data": {"word": hunter2"',
    yaml.safe_dump(manifest("ConfigMap", "kube-proxy", metadata={"namespace": "kube-system"}, data="hunter2")),
    yaml.safe_dump(shop(metadata={"annotations": {"word": ["hunter2"]}}))])
def test_no_error_quotes_a_secret(tmp_path, content):
    with pytest.raises(ClusterFileError, match="a.yml") as raised:
        read(tmp_path, {"a.yml": content})
    assert "hunter2" not in str(raised.value)


@pytest.mark.parametrize(("content", "message"), [
    ("", "has no manifest"),
    (SHOP.replace("name: shop", "name: {{ .Release.Name }}"), "Line 4 looks like a template"),
    ("{{- if .Values.on }}\n" + SHOP, "Line 1 looks like a template"),
    (SHOP.replace("80", "${PORT}"), r"spec.ports\[0\].port: .* looks like a template"),
    (SHOP.replace("80", '"80"'), r"a.yml: Service default/shop: spec.ports\[0\].port: '80' .* Remove the quotes"),
    (SHOP.replace("80", "70000"), "from 1 to 65535"),
    (SHOP.replace("app: shop", "app: 1"), r"spec.selector\[app\]: 1 .* Put it in quotes"),
    (SHOP.replace("selector", "selctor"), "spec.selctor: is an unknown field. Did you mean spec.selector"),
    (SHOP + "type: NodePort\n", "Did you mean spec.type"),
    (SHOP + "  type: Nodeport\n", "spec.type: 'Nodeport' is not one of"),
    (SHOP.replace("kind: Service", "kind: service"), "Did you mean Service"),
    (SHOP.replace("v1", "apps/v1"), "apiVersion: 'apps/v1' is not v1"),
    (SHOP.replace("kind: Service\n", ""), "document 1: kind: is missing"),
    (SHOP.replace("name: shop", "labels: {}"), "metadata.name: is missing"),
    (yaml.safe_dump(manifest("IPPool", "a", "projectcalico.org/v3", spec={"natOutGoing": True})), "spec.natOutgoing"),
    (yaml.safe_dump(manifest("IPPool", "a", "projectcalico.org/v3", spec={"cidr": "10.0.0.0/33"})), "is not a CIDR"),
    (yaml.safe_dump(manifest("FelixConfiguration", "a", "projectcalico.org/v3", spec={"bpfEnabled": "x"})), "true or")])
def test_mistakes(tmp_path, content, message):
    with pytest.raises(ClusterFileError, match=message):
        read(tmp_path, {"a.yml": content})
