# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Damaged and hostile cluster files in JSON and YAML lead to a clear error, or to the same result everywhere."""

from __future__ import annotations

import gzip
import hashlib
import json
import tempfile
from pathlib import Path
from typing import Any

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import parse_items, read_file
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.reduce import reduce_items
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.file import load_items
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.reduce import reduce_files
from fuzz import clusters
from fuzz.budget import counted, fuzzed
from fuzz.hostile import damaged, expanded, mutated, texts, values
from fuzz.runs import MODULES, Output, Rejected, module_params, result_of, rule_counts, run
from hypothesis import given
from hypothesis import strategies as st
from support.samples.builders import VERSIONS

FILE_MODULES = {
    "kube_nat_chains": {"node_name": clusters.NODE, "allow_empty": True},
    "calico_masq": {"allow_empty": True, "exclusions": "pools_and_hosts"},
    "floating_ip": {"node_name": clusters.NODE},
    "service_loop_block": {},
    "calico_host_ips": {"addresses": [{"address": "192.0.2.1", "interface": "eth0"}]},
}

documents = mutated(st.sampled_from((
    {"apiVersion": "v1", "kind": "List", "items": clusters.cluster()},
    [{"kind": "ServiceList", "apiVersion": "v1", "items": clusters.services("shop", 1)[:1]},
     {"kind": "IPPoolList", "apiVersion": "projectcalico.org/v3", "items": clusters.calico()[:2]}])))

#: Unusual, invalid and malicious JSON and YAML.
UNUSUAL = (
    b"", b"\x00", b"\xff\xfe", b"\xef\xbb\xbf{}", b"{", b"[", b"[" * 200_000, b'{"a":' * 200_000, b"- " * 100_000,
    b"null", b"~", b"{}{}", b"[][]", b'{"type":"DELETED","object":{}}', b'{"type":[],"object":{"kind":"Service"}}',
    b'{"type":"ERROR","object":{"message":[1]}}', b'{"type":"DELETED","object":{"kind":"List","items":[]}}',
    b'{"kind":"Service","metadata":{"resourceVersion":{},"name":[]}}', b"NAME   READY\n", b"NAME " * 100_000,
    b"{}", b"[]", b'"List"', b"---\n---\n", b"%YAML 9.9\n---\n", b"!!python/object/apply:os.system [touch x]",
    b"kind: List\nitems: &a [*a]", b"&a {kind: List, items: [*a]}", b"kind: List\nkind: List\nitems: []",
    b'{"kind":"List","kind":"List","items":[]}', b'{"kind":"List","items":[NaN, Infinity, -Infinity, 1e999]}',
    b'{"kind":"List","items":[' + b"9" * 5000 + b"]}", b"kind: List\nitems: [0x" + b"f" * 6000 + b"]",
    b"kind: List\nitems: [.nan, .inf, 1:20:30, 0o7, 017, 1_000, 2026-11-30, =, <<, yes]",
    b"kind: List\nitems: {<<: {a: 1}}",
    b'{"kind":"List","items":["\\ud800"]}', b"kind: List\nitems: [\xed\xa0\x80]", b"kind: List\nitems: [!!binary AA==]",
    b"kind: List\nitems: [? [a] : b]", b"a: [" * 5000, b"kind: List\nitems: [1:" + b"59:" * 3000 + b"0]",
    b"a: &a [x]\n" + b"".join(b"%s: &%s [%s]\n" % (b"bcdefghijk"[n:n + 1], b"bcdefghijk"[n:n + 1], b",".join(
        [b"*" + b"abcdefghijk"[n:n + 1]] * 10)) for n in range(10)) + b"kind: List\nitems: [*k]",
    b"kind: List\na: &a " + b"x" * 1_000_000 + b"\nitems: [" + b"*a, " * 5000 + b"]",
    gzip.compress(b""), gzip.compress(b"{}")[:-4], b"\x1f\x8b" + b"\x00" * 20, gzip.compress(gzip.compress(b"{}")),
)


def write_file(folder: str, data: bytes) -> str:
    path = Path(folder) / "cluster.json"
    path.write_bytes(data)
    return str(path)


def check_file(data: bytes) -> None:
    """Check that controller and node accept or reject the file, and that modules accept what the controller sends."""
    with tempfile.TemporaryDirectory() as folder:
        path = write_file(folder, data)
        result_of(lambda: reduce_items(parse_items(path, read_file(path))))
        found = result_of(lambda: load_items(path))
        sent = result_of(lambda: reduce_files([path], folder, lambda _text: None))
        assert not (isinstance(found, Rejected) and not isinstance(sent, Rejected))
        if not isinstance(sent, Rejected):
            assert hashlib.sha256(Path(sent.path).read_bytes()).hexdigest() == sent.sha256
            for name, options in FILE_MODULES.items():
                params = module_params(name, cluster=sent.path, cluster_sha256=sent.sha256, **options)
                assert params is not None
                run(name, params)


def as_json(document: Any) -> bytes:
    """Return a document as JSON, which may contain surrogates and NaN."""
    return json.dumps(document, ensure_ascii=False).encode("utf-8", "surrogatepass")


def as_yaml(document: Any) -> bytes:
    """Return a document as YAML, with anchors for values that it contains twice."""
    text: str = yaml.dump(document, Dumper=getattr(yaml, "CSafeDumper", yaml.SafeDumper), allow_unicode=True)
    return text.encode("utf-8", "surrogatepass")


def as_watch(document: Any) -> bytes:
    """Return the values in a document as the events of a watch."""
    parts = document if isinstance(document, list) else list(document.values()) if isinstance(document, dict) else []
    objects = [item for part in parts for item in (part if isinstance(part, list) else [part])]
    return b"\n".join(as_json({"type": event, "object": item})
                      for item in objects for event in ("ADDED", "DELETED", "ADDED"))


@pytest.mark.slow
@fuzzed()
@given(documents, st.sampled_from((as_json, as_yaml, as_watch)), st.booleans())
@counted
def test_a_file_with_invalid_values(drawn: Any, written: Any, packed: bool) -> None:
    try:
        data = written(expanded(drawn))
    except (RecursionError, ValueError, yaml.YAMLError):
        return  # The document has no JSON or YAML form.
    check_file(gzip.compress(data, 1) if packed else data)


WHOLE = {"apiVersion": "v1", "kind": "List", "items": clusters.cluster()}


@fuzzed()
@given(st.sampled_from((as_json(WHOLE), as_yaml(WHOLE), gzip.compress(as_json(WHOLE)))), st.integers(0, 10 ** 9),
       st.integers(1, 12), st.integers(0, 40_000))
@counted
def test_a_damaged_or_truncated_file(data: bytes, seed: int, flips: int, end: int) -> None:
    check_file(damaged(seed, data[:end], flips) if seed % 2 else damaged(seed, data, flips))


@pytest.mark.slow
@fuzzed(0.5)
@given(
    st.sampled_from(UNUSUAL) | st.binary(max_size=300) | texts.map(lambda text: text.encode("utf-8", "surrogatepass"))
)
@counted
def test_a_file_with_any_bytes(data: bytes) -> None:
    check_file(data)


def test_unusual_files() -> None:
    for data in UNUSUAL:
        check_file(data)


@pytest.mark.slow
@fuzzed(0.5)
@given(st.lists(values, max_size=3), st.sampled_from(VERSIONS))
@counted
def test_a_reduced_file_leads_to_the_same_rules(others: list[Any], version: str) -> None:
    items = [*clusters.services("shop", 1), clusters.node(clusters.NODE, 11),
             *({"kind": "ConfigMap", "data": one} for one in (
                 expanded(others)))]
    try:
        data = as_json({"kind": "List", "items": items})
    except (RecursionError, ValueError):
        return
    with tempfile.TemporaryDirectory() as folder:
        path = write_file(folder, data)
        sent = result_of(lambda: reduce_files([path], folder, lambda _text: None))
        if isinstance(sent, Rejected):
            return
        outputs = []
        for more in ({"cluster": path}, {"cluster": sent.path, "cluster_sha256": sent.sha256}):
            params = module_params("kube_nat_chains", layout=version, **FILE_MODULES["kube_nat_chains"], **more)
            assert params is not None
            outputs.append(run("kube_nat_chains", params))
        assert all(isinstance(output, Output) for output in outputs), outputs
        assert rule_counts(outputs[0]) == rule_counts(outputs[1])


def test_all_modules_that_read_a_cluster_file_are_tested() -> None:
    reading = {name for name in MODULES if module_params(name, cluster="/c", **FILE_MODULES.get(name, {}))}
    assert reading == set(FILE_MODULES)
