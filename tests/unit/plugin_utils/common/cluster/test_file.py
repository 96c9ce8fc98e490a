# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reading cluster files in YAML."""

from __future__ import annotations

import gzip
import json
import tracemalloc
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.file import load_items
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.reduce import reduce_files


def _loader(text: str) -> Callable[[Path], list[Any]]:
    def load(folder: Path) -> list[Any]:
        (folder / "cluster.yml").write_bytes(gzip.compress(text.encode()))
        return load_items(str(folder / "cluster.yml"))
    return load


def test_dates_are_strings(tmp_path: Path) -> None:
    [item] = _loader("kind: Pod\nmetadata: {name: a, deletionTimestamp: 2026-01-01T00:00:00Z}\n")(tmp_path)
    assert item["metadata"]["deletionTimestamp"] == "2026-01-01T00:00:00Z"


def test_keys_must_be_strings(tmp_path: Path) -> None:
    with pytest.raises(ClusterFileError, match="key .yes. is not a string"):
        _loader("kind: Service\nmetadata: {labels: {yes: x}}\n")(tmp_path)


def test_aliases_that_expand_to_billions_of_values_are_refused(tmp_path: Path) -> None:
    lines = ["kind: List", "a: &a [1, 1, 1, 1, 1, 1, 1, 1, 1, 1]"]
    lines += [f"{name}: &{name} [{', '.join([f'*{before}'] * 10)}]" for before, name in zip("abcdefghi", "bcdefghij")]
    with pytest.raises(ClusterFileError, match="aliases expand the document to [0-9]+ characters"):
        _loader("\n".join([*lines, "items: []", ""]))(tmp_path)


def test_aliases_that_expand_to_gigabytes_of_text_are_refused(tmp_path: Path) -> None:
    text = f"kind: Service\na: &a {'x' * 100_000}\nb: [{'*a, ' * 10_000}]\n"
    with pytest.raises(ClusterFileError, match="aliases expand the document to 10[0-9]+ characters"):
        _loader(text)(tmp_path)


def test_ordinary_aliases_are_read(tmp_path: Path) -> None:
    labels = {"app": "web"}
    services = [{"kind": "Service", "metadata": {"name": f"web-{number}", "labels": labels}} for number in range(500)]
    text = yaml.safe_dump({"kind": "List", "items": services})
    assert "*id001" in text
    assert _loader(text)(tmp_path) == services


def test_recursive_yaml_is_refused(tmp_path: Path) -> None:
    (tmp_path / "cluster.yml").write_text("kind: Service\nmetadata: {name: a, labels: &x {a: *x}}\n")
    with pytest.raises(ClusterFileError):
        reduce_files([str(tmp_path / "cluster.yml")], str(tmp_path), lambda _text: None)


def test_values_are_the_same_as_with_pyyaml(tmp_path: Path) -> None:
    text = ("kind: Service\nmetadata: {name: a, labels: {x: 'yes', y: \"0x10\", z: 2026-01-01}}\n"
            "spec: {i: [1, -2, 0o17, 0x10], f: [1.5, 1e3], b: [yes, false], n: [~, null]}\n"
            "again: {k: &s {deep: text}, l: *s}\nlong: |-\n  two\n  lines\n")
    expected = yaml.safe_load(text.replace("2026-01-01", "'2026-01-01'"))
    assert _loader(text)(tmp_path) == [expected]


@pytest.mark.parametrize("text", [
    "kind: !!python/name:os.system x\n", "kind: Pod\n<<: [1]\n", "kind: !!binary aGk=\n",
    "kind: Pod\nspec: .inf\n", "kind: Pod\nspec: {a: .nan}\n"])
def test_values_without_a_json_form_are_refused(tmp_path: Path, text: str) -> None:
    with pytest.raises(ClusterFileError, match="is not valid YAML"):
        _loader(text)(tmp_path)


@pytest.mark.parametrize("text", ["=", "<<", "22:22", "2001:0:0:0:0:0:0:1", "0b_", "0x_", "._", "1.0e+999",
                                  "0x52908400098527886E0F7030069857D2E4169EE7", "2026-13-45"])
def test_special_scalars_are_texts_as_for_kubectl(tmp_path: Path, text: str) -> None:
    [item] = _loader(f"kind: Pod\nargs:\n- {text}\n{text}: a\n")(tmp_path)
    assert item == {"kind": "Pod", "args": [text], text: "a"}


def test_merge_keys_and_numbers_as_keys(tmp_path: Path) -> None:
    [item] = _loader("kind: Pod\na: &a {x: [1], 80: 2}\nb: {<<: *a, 80: 3}\n")(tmp_path)
    assert item["b"] == {"x": [1], "80": 3}
    assert item["b"]["x"] is not item["a"]["x"]


def test_yaml_needs_about_the_memory_of_json(tmp_path: Path) -> None:
    def peak(text: str) -> int:
        (tmp_path / "export").write_text(text)
        tracemalloc.start()
        try:
            assert len(load_items(str(tmp_path / "export"), [])) == 200
            return tracemalloc.get_traced_memory()[1]
        finally:
            tracemalloc.stop()

    export = {"kind": "List", "items": [{"kind": "Pod", "metadata": {"name": f"pod-{number}"}, "env": [
        {"name": f"NAME_{index}", "value": "text"} for index in range(20)]} for number in range(200)]}
    assert peak(yaml.dump(export, Dumper=yaml.CSafeDumper)) < 1.5 * peak(json.dumps(export, indent=4))
