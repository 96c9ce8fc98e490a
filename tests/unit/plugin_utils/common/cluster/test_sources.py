# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reading a cluster from several files and from directories."""

from __future__ import annotations

import gzip
import json
from pathlib import Path
from typing import Any

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.sources import load_cluster
from support.samples.builders import endpoint_slice, kubernetes_node, service


def write(path: Path, document: Any) -> str:
    """Write a file in the format of its name."""
    path.parent.mkdir(parents=True, exist_ok=True)
    text = yaml.safe_dump(document) if ".y" in path.name else json.dumps(document)
    path.write_bytes(gzip.compress(text.encode()) if path.suffix == ".gz" else text.encode())
    return str(path)


def kinds(*paths: str) -> list[str]:
    return sorted(item["kind"] for item in load_cluster(paths))


@pytest.fixture
def bundle(tmp_path: Path) -> Path:
    """A directory like that of a support bundle."""
    core = tmp_path / "namespaces" / "default" / "core"
    typed = {key: value for key, value in service().items() if key not in ("kind", "apiVersion")}
    write(core / "services.yaml", {"kind": "ServiceList", "apiVersion": "v1", "items": [typed]})
    write(core / "endpointslices.json.gz", {"kind": "List", "items": [endpoint_slice("10.244.1.5")]})
    write(tmp_path / "cluster-scoped-resources" / "core" / "nodes" / "n1.yaml", kubernetes_node("n1"))
    write(tmp_path / "longhorn.json", {"kind": "Node", "apiVersion": "longhorn.io/v1beta2", "metadata": {"name": "n1"}})
    write(tmp_path / "version.json", {"major": 1})
    write(tmp_path / "errors.json", ["cannot list secrets"])
    (tmp_path / "broken.yaml").write_text("{{ .Values.name }}: [")
    (tmp_path / "pod.log").write_text("kind: Service")
    (tmp_path / ".hidden.json").write_text('{"kind": "Service"')
    return tmp_path


def test_other_files_in_a_directory_are_ignored(bundle: Path) -> None:
    assert kinds(str(bundle)) == ["EndpointSlice", "Node", "Service"]


@pytest.mark.parametrize(("content", "message"), [
    ('{"kind": "List", "items": [{"kind": "Service"', "more.yml is not valid"),
    ("", "more.yml is empty"),
    ("NAME   TYPE\nweb    ClusterIP\n", "more.yml is a table"),
    ('{"kind": "ServiceList"}', "more.yml: ServiceList has no list of items"),
])
def test_a_damaged_file_in_a_directory_is_refused(bundle: Path, content: str, message: str) -> None:
    (bundle / "more.yml").write_text(content)
    with pytest.raises(ClusterFileError, match=message):
        load_cluster([str(bundle)])


def test_several_files_are_combined(tmp_path: Path) -> None:
    files = [write(tmp_path / "a.json", {"kind": "List", "items": [service(), kubernetes_node("n1")]}),
             write(tmp_path / "b.yml", {"kind": "List", "items": [endpoint_slice("10.0.0.1"), kubernetes_node("n1")]})]
    assert kinds(*files) == ["EndpointSlice", "Node", "Service"]


def test_changes_that_rules_do_not_depend_on_are_no_contradiction(tmp_path: Path) -> None:
    busy = kubernetes_node("n1", ready="True")
    assert kinds(write(tmp_path / "a.json", kubernetes_node("n1")), write(tmp_path / "b.json", busy)) == ["Node"]


def test_files_of_different_times_are_refused(tmp_path: Path) -> None:
    old = write(tmp_path / "old.json", {"kind": "List", "items": [service()]})
    new = write(tmp_path / "new.json", {"kind": "List", "items": [service(clusterIP="10.96.0.99")]})
    with pytest.raises(ClusterFileError, match="old.json and .*new.json have different states of Service default/web"):
        load_cluster([old, new])


def test_a_directory_without_objects_is_refused(tmp_path: Path) -> None:
    with pytest.raises(ClusterFileError, match="has no .json, .yaml or .yml files"):
        load_cluster([str(tmp_path)])
