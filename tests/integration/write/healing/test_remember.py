# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The options remember, expect_plan and guard, and the lock of the state directory."""

from __future__ import annotations

import gzip
import hashlib
import json
import os
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.commit_confirm import runs
from ansible_collections.metal.nodenet.plugins.module_utils.agent.lock import locked
from ansible_collections.metal.nodenet.plugins.module_utils.state_dir import StateDir
from ansible_collections.metal.nodenet.plugins.modules import calico_masq
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.agent_archive import agent_archive
from support.drivers.calico import MASQ
from support.fakes.shims import Shims
from support.harness.node import Node
from support.samples.builders import endpoint_slice, service

CLUSTER: dict[str, Any] = {"services": [service()], "endpoint_slices": [endpoint_slice("10.244.1.5")]}
LARGER: dict[str, Any] = {"services": [service(), service(name="new", clusterIP="10.96.0.11")],
                          "endpoint_slices": [endpoint_slice("10.244.1.5"),
                                              endpoint_slice("10.244.1.9", name="n", service_name="new")]}


def files(folder: Path) -> dict[str, bytes]:
    """Return the content of all files in a folder, except the lock."""
    return {str(path.relative_to(folder)): path.read_bytes() for path in sorted(folder.rglob("*"))
            if path.is_file() and path.name != "lock"}


def arm(folder: Path, run_id: str = "run-1", seconds: float = 600) -> None:
    """Write the file of an armed guard, and its agent."""
    agent = folder / "guard-agent.pyz"
    agent.write_bytes(agent_archive()[0])
    StateDir(str(folder)).write_json({"run_id": run_id, "since": time.time(), "deadline": time.time() + seconds,
                                      "timer": "process", "agent": str(agent), "controller": "tests"},
                                     "guard", "armed.json")


def test_remember_stores_the_configuration_and_check_mode_predicts_it(kube_node: Node, tmp_path: Path) -> None:
    options = {**CLUSTER, "state_dir": str(tmp_path / "state"), "remember": True}
    assert kube_node.module(check=True, **options)["remembered"]
    assert not (tmp_path / "state").exists()
    assert kube_node.four_ways(**options, backend=kube_node.backend)["remembered"]
    configuration = json.loads((tmp_path / "state/applied/kube_nat_chains.json").read_text())
    assert configuration["module"] == "kube_nat_chains"
    assert configuration["params"]["services"] == CLUSTER["services"]
    assert not {"remember", "guard", "expect_plan", "state_dir"} & configuration["params"].keys()
    assert (tmp_path / "state").stat().st_mode & 0o777 == 0o700
    assert (tmp_path / "state/applied/kube_nat_chains.json").stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("spoil", [lambda folder: folder.chmod(0o777), lambda folder: folder.chmod(0o770),
                                   lambda folder: os.chown(folder, 1234, 1234)])
def test_a_state_directory_that_other_users_can_write_is_refused(nft_node: Node, tmp_path: Path,
                                                                 spoil: Callable[[Path], None]) -> None:
    state = tmp_path / "state"
    options = {**CLUSTER, "state_dir": str(state), "remember": True}
    nft_node.module(**options)
    before, kept = nft_node.saves(), files(state)
    spoil(state)
    for check in (True, False):
        result = nft_node.module(check=check, **{**options, **LARGER})
        assert result["failed"]
        assert f"state_dir: {state} belongs to user" in result["msg"]
    assert nft_node.saves() == before
    assert files(state) == kept


@pytest.mark.slow
def test_other_options_are_a_change_even_if_the_rules_stay(nft_node: Node, tmp_path: Path) -> None:
    options = {**CLUSTER, "state_dir": str(tmp_path), "remember": True}
    nft_node.module(**options)
    for check in (True, False):
        result = nft_node.module(check=check, **options, takeover=True)
        assert (result["changed"], result["remembered"], result["diff"]) == (True, True, [])
    assert not nft_node.module(**options, takeover=True)["changed"]


@pytest.mark.slow
def test_absent_removes_the_stored_configuration(nft_node: Node, tmp_path: Path) -> None:
    nft_node.module(**CLUSTER, state_dir=str(tmp_path), remember=True)
    nft_node.module(module=calico_masq, **MASQ, state_dir=str(tmp_path), remember=True)
    result = nft_node.four_ways(state="absent", state_dir=str(tmp_path), remember=True)
    assert result["remembered"]
    assert set(files(tmp_path / "applied")) == {"calico_masq.json"}


def test_without_remember_no_state_directory_is_created(nft_node: Node, tmp_path: Path) -> None:
    assert "remembered" not in nft_node.module(**CLUSTER, state_dir=str(tmp_path / "state"))
    assert not (tmp_path / "state").exists()


@pytest.mark.slow
@pytest.mark.parametrize("packed", [False, True])
def test_the_cluster_file_is_copied_to_the_cache_by_its_hash(nft_node: Node, tmp_path: Path, packed: bool) -> None:
    text = json.dumps({"kind": "List", "items": [*CLUSTER["services"], *CLUSTER["endpoint_slices"]]}).encode()
    source = tmp_path / "cluster"
    source.write_bytes(gzip.compress(text) if packed else text)
    options = {"cluster": str(source), "remote_src": True, "state_dir": str(tmp_path / "state"), "remember": True}
    nft_node.four_ways(**options)
    configuration = json.loads((tmp_path / "state/applied/kube_nat_chains.json").read_text())
    kept = tmp_path / "state/cache" / (configuration["cluster_sha256"] + ".json.gz")
    assert configuration["params"]["cluster"] == str(kept)
    assert hashlib.sha256(kept.read_bytes()).hexdigest() == configuration["cluster_sha256"]
    assert gzip.decompress(kept.read_bytes()) == text


@pytest.mark.slow
def test_the_configuration_of_a_failed_run_is_not_stored(nft_node: Node, tmp_path: Path, shims: Shims) -> None:
    options = {"state_dir": str(tmp_path / "state"), "remember": True}
    nft_node.module(**CLUSTER, **options)
    before = files(tmp_path / "state")
    for name in ("iptables", "iptables-nft"):
        shims.add(name + "-restore", "echo no >&2; exit 1")
    assert nft_node.module(**LARGER, **options, environment=shims.environment)["failed"]
    assert files(tmp_path / "state") == before


@pytest.mark.slow
@pytest.mark.parametrize("content", ["", "{", "[]", '{"version": 9}', '{"version": 1, "module": "other"}',
                                     '{"version": 1, "module": "kube_nat_chains", "params": 1}'])
def test_a_damaged_configuration_file_is_named(nft_node: Node, tmp_path: Path, content: str) -> None:
    (tmp_path / "applied").mkdir()
    (tmp_path / "applied/kube_nat_chains.json").write_text(content)
    result = nft_node.module(**CLUSTER, state_dir=str(tmp_path), remember=True)
    assert result["failed"]
    assert str(tmp_path / "applied/kube_nat_chains.json") in result["msg"]


@pytest.mark.slow
def test_plan_sha256_does_not_depend_on_diff_limit(kube_node: Node) -> None:
    one = kube_node.module(check=True, **CLUSTER, backend=kube_node.backend)["plan_sha256"]
    assert len(one) == 64
    assert kube_node.module(check=True, **CLUSTER, diff_limit=1, backend=kube_node.backend)["plan_sha256"] == one
    assert kube_node.module(check=True, **LARGER, backend=kube_node.backend)["plan_sha256"] != one
    assert kube_node.module(**CLUSTER, backend=kube_node.backend)["plan_sha256"] == one
    assert kube_node.module(**CLUSTER)["plan_sha256"] == ""


@pytest.mark.slow
def test_plan_sha256_depends_on_current_rules_and_sets(nft_node: Node) -> None:
    empty = nft_node.module(check=True, module=calico_masq, **MASQ)["plan_sha256"]
    nft_node.iptables("-t", "nat", "-A", "POSTROUTING", "-s", "10.9.0.0/16", "-j", "MASQUERADE")
    assert nft_node.module(check=True, module=calico_masq, **MASQ)["plan_sha256"] != empty
    nft_node.module(module=calico_masq, **MASQ)
    nft_node.exec("ipset", "del", "cali40masq-ipam-pools", "10.244.0.0/16")
    assert nft_node.module(check=True, module=calico_masq, **MASQ)["plan_sha256"]


@pytest.mark.slow
def test_expect_plan_refuses_any_other_plan(kube_node: Node) -> None:
    planned = kube_node.module(check=True, **CLUSTER, backend=kube_node.backend)["plan_sha256"]
    before = kube_node.saves()
    for check in (True, False):
        result = kube_node.module(check=check, **LARGER, expect_plan=planned, backend=kube_node.backend)
        assert result["failed"]
        assert "changed since the plan" in result["msg"]
        assert planned in result["msg"]
    assert kube_node.saves() == before
    assert kube_node.module(**CLUSTER, expect_plan=planned, backend=kube_node.backend)["changed"]
    # A run without changes is always allowed. An empty plan allows no changes.
    assert not kube_node.module(**CLUSTER, expect_plan=planned).get("failed")
    assert kube_node.module(**LARGER, expect_plan="")["failed"]


@pytest.mark.slow
def test_under_a_guard_configurations_are_pending(nft_node: Node, tmp_path: Path) -> None:
    options = {"state_dir": str(tmp_path), "remember": True}
    nft_node.module(**CLUSTER, **options)
    applied = (tmp_path / "applied/kube_nat_chains.json").read_bytes()
    arm(tmp_path)
    state_dir = StateDir(str(tmp_path))
    runs.save(state_dir, [runs.Run("run-1", state_dir.read_json("guard", "armed.json")["since"])])
    assert not nft_node.module(**CLUSTER, **options, guard="run-1")["changed"]
    assert not runs.read(StateDir(str(tmp_path)))[-1].modules
    assert not (tmp_path / "pending").exists()
    nft_node.four_ways(**LARGER, **options, guard="run-1")
    assert runs.read(StateDir(str(tmp_path)))[-1].edited == ["kube_nat_chains"]
    assert (tmp_path / "applied/kube_nat_chains.json").read_bytes() == applied
    assert (tmp_path / "pending/kube_nat_chains.json").exists()
    nft_node.four_ways(state="absent", **options, guard="run-1")
    removed = json.loads((tmp_path / "pending/kube_nat_chains.json").read_text())
    assert removed == {"version": 14, "module": "kube_nat_chains", "removed": True}
    assert (tmp_path / "applied/kube_nat_chains.json").read_bytes() == applied


@pytest.mark.parametrize(("armed", "seconds", "given", "words"), [
    ("run-1", 600, None, ["run-1", "roll-back --run run-1", "tests", "until"]),
    ("run-1", 600, "run-2", ["run-1", "roll-back --run run-1"]),
    ("run-1", -1, "run-1", ["run-1", "over"]),
    (None, 0, "run-1", ["run-1", "no guard armed"]),
    ("run-1", 600, "../x", ["../x", "run id"]),
])
def test_a_run_is_refused_without_its_own_guard(nft_node: Node, tmp_path: Path, armed: str | None, seconds: float,
                                                given: str | None, words: list[str]) -> None:
    nft_node.module(**CLUSTER)
    before = nft_node.saves()
    if armed:
        arm(tmp_path, armed, seconds)
    arguments = {"state_dir": str(tmp_path), "remember": True, **({"guard": given} if given else {})}
    result = nft_node.module(**LARGER, **arguments)
    assert result["failed"]
    for word in words:
        assert word in result["msg"]
    assert nft_node.saves() == before
    assert not {"applied", "pending"} & {path.name for path in tmp_path.iterdir()}


@pytest.mark.slow
def test_check_mode_ignores_guard_and_lock(nft_node: Node, tmp_path: Path) -> None:
    arm(tmp_path)
    before = files(tmp_path)
    with locked(StateDir(str(tmp_path)), "a test"):
        assert nft_node.module(check=True, **CLUSTER, state_dir=str(tmp_path), remember=True)["changed"]
    assert files(tmp_path) == before


@pytest.mark.slow
def test_a_run_waits_for_the_lock(nft_node: Node, tmp_path: Path) -> None:
    released = tmp_path / "released"
    with subprocess.Popen(["flock", tmp_path / "lock", "sh", "-c", 'echo; read _; sleep 1; echo >"$0"', released],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdin and holder.stdout
        holder.stdout.readline()
        assert not released.exists()
        holder.stdin.close()
        assert nft_node.module(**CLUSTER, state_dir=str(tmp_path))["changed"]
        assert released.exists()
