# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Transfer of the cluster file to nodes: it is reduced once, sent once, and cached by its checksum."""

from __future__ import annotations

import hashlib
import json
import os
import re
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from support.drivers.own_tasks import drive_plays
from support.harness.node import Node, node
from support.harness.playbooks import PlaybookRun, changed, failure, run_plays, state_dir
from support.samples.builders import endpoint_slice, service

pytestmark = pytest.mark.slow

MODULE = "metal.nodenet.kube_nat_chains"


def write_cluster(folder: Path, address: str = "10.244.1.5") -> None:
    items = [service(), endpoint_slice(address)]
    (folder / "cluster.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))


def plays(tasks: int = 1, **arguments: Any) -> list[dict[str, Any]]:
    call = {MODULE: {"cluster": "cluster.json", "node_name": "node-1", **arguments}}
    return [{"hosts": "all", "tasks": [call] * tasks}]


def run(folder: Path, nodes: dict[str, Node], *flags: str, arguments: dict[str, Any] | None = None,
        **variables: Any) -> PlaybookRun:
    return drive_plays(folder, plays(**(arguments or {})), nodes, "-vv", *flags, **variables)


def transfers(done: PlaybookRun) -> tuple[int, int, int]:
    """Return how often the file was reduced, sent to a node, and found in the cache of a node."""
    reduced, sent, there = (len(re.findall(text, done.stdout)) for text in (
        "nodenet: reducing ", r"nodenet: [0-9a-f]{64}\.json\.gz was sent", r"nodenet: [0-9a-f]{64}\.json\.gz is there"))
    return reduced, sent, there


def copies(folder: Path, host: str = "node-1") -> list[Path]:
    """Return the cached files on the node, the oldest first."""
    cache = state_dir(folder, host) / "cache"
    return sorted(cache.glob("*.json.gz"), key=lambda path: path.stat().st_mtime_ns) if cache.exists() else []


def test_a_second_run_sends_nothing(nft_node: Node, tmp_path: Path) -> None:
    write_cluster(tmp_path)
    first = run(tmp_path, {"node-1": nft_node})
    assert changed(first) == {"node-1": 1}
    assert transfers(first) == (1, 1, 0)
    [copy] = copies(tmp_path)
    before = copy.stat()
    assert copy.name == hashlib.sha256(copy.read_bytes()).hexdigest() + ".json.gz"
    # The header of gzip names no system, so controllers with other versions of Python send the same file.
    assert copy.read_bytes()[9] == 255
    assert (before.st_mode & 0o777, copy.parent.stat().st_mode & 0o777) == (0o600, 0o700)
    second = run(tmp_path, {"node-1": nft_node})
    assert changed(second) == {"node-1": 0}
    assert transfers(second) == (1, 0, 1)
    assert (copy.stat().st_ino, copy.stat().st_mtime_ns) == (before.st_ino, before.st_mtime_ns)


def test_order_and_unused_fields_do_not_matter(nft_node: Node, tmp_path: Path) -> None:
    write_cluster(tmp_path)
    changed(run(tmp_path, {"node-1": nft_node}))
    document = json.loads((tmp_path / "cluster.json").read_text())
    document["items"].reverse()
    document["items"][0]["metadata"]["resourceVersion"] = "4711"
    document["items"].append({"kind": "Deployment", "metadata": {"name": "any"}, "spec": {}})
    (tmp_path / "cluster.json").write_text(json.dumps(document, indent=1))
    assert transfers(run(tmp_path, {"node-1": nft_node})) == (1, 0, 1)


def test_check_mode_sends_the_file(nft_node: Node, tmp_path: Path) -> None:
    write_cluster(tmp_path)
    before = nft_node.saves()
    planned = run(tmp_path, {"node-1": nft_node}, "--check")
    assert changed(planned) == {"node-1": 1}
    assert nft_node.saves() == before
    assert len(copies(tmp_path)) == 1
    assert [path.name for path in state_dir(tmp_path, "node-1").iterdir()] == ["cache"]
    applied = run(tmp_path, {"node-1": nft_node})
    assert (changed(applied), transfers(applied)) == ({"node-1": 1}, (1, 0, 1))


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("damage", [None, b"", b"\x1f\x8bhalf of it"], ids=["flipped", "empty", "broken"])
def test_a_damaged_copy_is_replaced(nft_node: Node, tmp_path: Path, damage: bytes | None) -> None:
    write_cluster(tmp_path)
    changed(run(tmp_path, {"node-1": nft_node}))
    [copy] = copies(tmp_path)
    right = copy.read_bytes()
    copy.write_bytes(right[:-1] + bytes([right[-1] ^ 1]) if damage is None else damage)
    done = run(tmp_path, {"node-1": nft_node})
    assert (changed(done), transfers(done)) == ({"node-1": 0}, (1, 1, 0))
    assert copy.read_bytes() == right


def test_old_files_are_removed_unless_a_saved_configuration_uses_them(nft_node: Node, tmp_path: Path) -> None:
    names = []
    for last in range(1, 6):
        write_cluster(tmp_path, f"10.244.1.{last}")
        changed(run(tmp_path, {"node-1": nft_node}))
        names.append(copies(tmp_path)[-1].name)
        if last == 1:
            documents = state_dir(tmp_path, "node-1") / "applied"
            documents.mkdir()
            (documents / "calico_masq.json").write_text(json.dumps({"input": names[0].partition(".")[0]}))
    assert [path.name for path in copies(tmp_path)] == [names[0], names[3], names[4]]


@pytest.mark.play
def test_forks_reduce_the_file_once(tmp_path: Path) -> None:
    with ExitStack() as stack:
        nodes = {f"node-{number}": stack.enter_context(node("nft")) for number in (1, 2)}
        write_cluster(tmp_path)
        first = run_plays(tmp_path, plays(tasks=2), nodes, "-vv", "--check", ansible_pipelining=True)
        assert set(changed(first).values()) == {2}
        assert transfers(first) == (1, 2, 2)
        assert transfers(run(tmp_path, nodes, "--check", ansible_pipelining=True)) == (1, 0, 2)
    assert len({path.name for name in nodes for path in copies(tmp_path, name)}) == 1


def test_a_state_directory_that_cannot_be_created_is_a_warning(nft_node: Node, tmp_path: Path) -> None:
    write_cluster(tmp_path)
    (tmp_path / "file").write_text("")
    for changes in (1, 0):
        done = run(tmp_path, {"node-1": nft_node}, arguments={"state_dir": str(tmp_path / "file" / "below")})
        assert (changed(done), transfers(done)) == ({"node-1": changes}, (1, 1, 0))
        assert "the node cannot keep a copy of the cluster file" in done.text


def test_a_relative_state_directory_is_refused(nft_node: Node, tmp_path: Path) -> None:
    write_cluster(tmp_path)
    assert "state_dir: 'state' is not the absolute path of a directory" in failure(
        run(tmp_path, {"node-1": nft_node}, arguments={"state_dir": "state"}))


def test_paths_are_quoted_for_the_shell(nft_node: Node, tmp_path: Path) -> None:
    write_cluster(tmp_path)
    odd = tmp_path / "a b; touch `id` 'x'"
    for changes, expected in ((1, (1, 1, 0)), (0, (1, 0, 1))):
        done = run(tmp_path, {"node-1": nft_node}, arguments={"state_dir": str(odd)})
        assert (changed(done), transfers(done)) == ({"node-1": changes}, expected)
    assert len(list((odd / "cache").glob("*.gz"))) == 1


@pytest.mark.parametrize("state", ["absent", "gathered"])
def test_states_that_need_no_cluster_file_do_not_send_it(nft_node: Node, tmp_path: Path, state: str) -> None:
    done = run(tmp_path, {"node-1": nft_node}, arguments={"state": state, "cluster": "not-there.json"})
    assert (changed(done), transfers(done)) == ({"node-1": 0}, (0, 0, 0))


# --- recorded results ---


@pytest.fixture
def results(tmp_path: Path) -> Iterator[Path]:
    old = os.umask(0o022)
    yield tmp_path / "results"
    os.umask(old)


@pytest.mark.parametrize("only", [False, True])
def test_the_result_is_recorded_on_the_controller(nft_node: Node, tmp_path: Path, results: Path, only: bool) -> None:
    write_cluster(tmp_path)
    done = run(tmp_path, {"node-1": nft_node}, "--check", "--diff", nodenet_results_dir=str(results),
               nodenet_results_only=only)
    # The task of an audit changes nothing.
    assert changed(done) == {"node-1": 0 if only else 1}
    path = results / "node-1" / "kube_nat_chains.json"
    kept = json.loads(path.read_text())
    assert (kept["changed"], "invocation" in kept) == (True, False)
    assert "default/web:http" in "".join(entry["after"] for entry in kept["diff"])
    assert ("--to-destination 10.244.1.5:80" in done.stdout) is not only
    assert (path.stat().st_mode & 0o777, path.parent.stat().st_mode & 0o777) == (0o600, 0o700)


def test_a_failure_is_recorded_and_an_old_result_is_removed(nft_node: Node, tmp_path: Path, results: Path) -> None:
    write_cluster(tmp_path)
    path = results / "node-1" / "kube_nat_chains.json"
    run(tmp_path, {"node-1": nft_node}, "--check", nodenet_results_dir=str(results))
    failure(run(tmp_path, {"node-1": nft_node}, nodenet_results_dir=str(results), arguments={"lock_timeout": 0}))
    assert "lock_timeout" in json.loads(path.read_text())["msg"]
    failure(run(tmp_path, {"node-1": nft_node}, nodenet_results_dir=str(results), arguments={"cluster": "nowhere"}))
    assert not path.exists()
