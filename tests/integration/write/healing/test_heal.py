# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The node agent: restore rules after a reboot or a flush, install and remove."""

from __future__ import annotations

import hashlib
import json
import subprocess
import sys
import zipfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.last_applied import MODULE_ORDER
from ansible_collections.metal.nodenet.plugins.module_utils.agent.lock import locked
from ansible_collections.metal.nodenet.plugins.modules import kube_nat_chains
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.agent_archive import agent_archive
from support.drivers.calico import MODULES, everything
from support.fakes.foreign import FOREIGN
from support.fakes.programs import running
from support.fakes.shims import Shims
from support.harness.agent import Agent, read_only
from support.harness.node import Node, node
from support.samples.builders import endpoint_slice, service

CLUSTER: dict[str, Any] = {"services": [service()], "endpoint_slices": [endpoint_slice("10.244.1.5")]}
ALL = {kube_nat_chains: CLUSTER, **MODULES}


def apply_all(agent: Agent, **options: Any) -> None:
    """Run every module, and store its configuration."""
    for module, arguments in ALL.items():
        arguments = {"takeover": True, **arguments}
        if module.__name__.endswith("calico_host_ips"):
            # The kernel adds its own addresses a second after the interface. Nothing refers to the chains of
            # forward_check, so the healer does not restore their rules.
            arguments["forward_check"] = False
            arguments["addresses"] = [{"address": "192.0.2.11", "interface": "eth0"}]
        result = agent.node.module(module=module, **arguments, **agent.options, backend=agent.node.backend, **options)
        assert not result.get("failed"), result["msg"]


def parts(dump: str) -> tuple[list[str], list[str]]:
    """Return our lines of a dump, and the foreign rules."""
    lines = [line for line in dump.splitlines() if line not in FOREIGN.splitlines()]
    others = [line for line in dump.splitlines() if line in FOREIGN.splitlines() and line.startswith("-A")]
    return [line for line in lines if "KUBE-" in line or "cali" in line], others


def flush(one: Node, *commands: tuple[str, ...]) -> None:
    for family in ("ipv4", "ipv6"):
        for command in commands:
            one.iptables(*command, family=family)


def nft_flush(one: Node) -> None:
    if one.backend == "nft":
        one.exec("nft", "flush", "ruleset")
    else:
        flush(one, *((("-t", table, word)) for table in ("nat", "filter", "mangle") for word in ("-F", "-X")))


DAMAGE: dict[str, Callable[[Node], None]] = {
    "-F filter": lambda one: flush(one, ("-F",)),
    "-F nat": lambda one: flush(one, ("-t", "nat", "-F")),
    "-F mangle and -X": lambda one: flush(one, ("-t", "mangle", "-F"), ("-t", "mangle", "-X")),
    "-F and -X of nat": lambda one: flush(one, ("-t", "nat", "-F"), ("-t", "nat", "-X")),
    "one jump": lambda one: flush(one, ("-t", "nat", "-F", "PREROUTING")),
    "one chain": lambda one: flush(one, ("-t", "nat", "-F", "KUBE-SERVICES")),
    "everything": nft_flush,
    "ipset flush": lambda one: one.exec("ipset", "flush") and None,
}


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.both_backends
@pytest.mark.parametrize("damage", DAMAGE)
def test_heal_restores_what_was_flushed_and_keeps_foreign_rules(agent: Agent, damage: str) -> None:
    one = agent.node
    one.load("ipv4", FOREIGN)
    apply_all(agent)
    state = everything(one)
    DAMAGE[damage](one)
    broken = everything(one)
    assert broken != state
    logged = agent.ok("heal")
    assert "missing: " in logged
    assert "restored: " in logged
    healed = everything(one)
    assert healed["sets"] == state["sets"]
    for family in ("ipv4", "ipv6"):
        assert parts(healed[family])[0] == parts(state[family])[0]
        assert parts(healed[family])[1] == parts(broken[family])[1]
    assert agent.ok("heal") == ""


@pytest.mark.slow
def test_all_rules_are_restored_if_markers_cannot_be_stored(agent: Agent) -> None:
    apply_all(agent)
    state = everything(agent.node)
    modules = [module for module in MODULE_ORDER if module not in ("egress_nat", "ingress_filter")]
    for module in modules:
        path = agent.folder / "applied" / f"{module}.json"
        document = json.loads(path.read_text())
        document["markers"]["rules"].append(["ipv4", agent.node.backend, "nat", "KUBE-UNKNOWN", "exists", ""])
        path.write_text(json.dumps(document))
    nft_flush(agent.node)
    with read_only(agent.folder / "applied"):
        done = agent.run("heal")
    assert done.returncode != 0
    for module in modules:
        assert f"{module}: the markers of its last-applied configuration cannot be updated" in done.stderr
    assert everything(agent.node) == state
    agent.ok("heal")
    assert agent.ok("heal") == ""


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.both_backends
def test_heal_on_a_complete_node_needs_no_save_and_no_restore(agent: Agent, shims: Shims) -> None:
    apply_all(agent)
    before, files = everything(agent.node), agent.files()
    # The first check after a change compares all rules of Services.
    assert agent.ok("heal") == ""
    for tool in ("iptables", "ip6tables"):
        for name in (tool, f"{tool}-{agent.node.backend}"):
            for what in ("-save", "-restore"):
                shims.add(name + what, 'echo "$0 $@" >> "$HERE/log"; exec "$REAL" "$@"')
    assert agent.ok("heal", environment=shims.environment) == ""
    assert shims.log("log") == []
    assert everything(agent.node) == before
    assert agent.files() == files
    # The shims do log.
    agent.node.iptables("-t", "nat", "-F", "PREROUTING")
    agent.ok("heal", environment=shims.environment)
    assert shims.log("log")


@pytest.mark.seeded(cases=1)
@pytest.mark.both_backends
@pytest.mark.parametrize("how", ["restore", "heal"])
@pytest.mark.slow
def test_a_rebooted_node_is_restored(agent: Agent, how: str) -> None:
    apply_all(agent)
    state = everything(agent.node)
    with node(agent.node.backend) as fresh:
        fresh.add_interface("eth0", ["192.0.2.11/24", "2001:db8::11/64"])
        after = agent.on(fresh)
        logged = after.ok(how)
        assert "kube_nat_chains: restored" in logged
        assert everything(fresh) == state
        before = after.files()
        after.ok(how)
        assert everything(fresh) == state
        assert after.files() == before


@pytest.mark.slow
def test_restore_skips_modules_with_state_absent(agent: Agent) -> None:
    apply_all(agent)
    agent.node.module(state="absent", **agent.options)
    state = everything(agent.node)
    agent.ok("restore")
    assert everything(agent.node) == state
    assert "KUBE-" not in "".join(agent.node.saves().values())


def test_heal_writes_nothing_beside_a_running_kube_proxy(agent: Agent, tmp_path: Path) -> None:
    agent.node.module(**CLUSTER, **agent.options, backend=agent.node.backend)
    agent.node.iptables("-t", "nat", "-F")
    broken = agent.node.saves()
    with running("kube-proxy", agent.node, tmp_path):
        done = agent.run("heal")
    assert done.returncode == 1
    assert "in ipv4 nat" in done.stderr
    assert "NOT restored" in done.stderr
    assert "kube-proxy" in done.stderr
    assert agent.node.saves() == broken


@pytest.mark.slow
def test_heal_does_nothing_while_another_program_holds_the_lock(agent: Agent) -> None:
    agent.node.module(**CLUSTER, **agent.options, backend=agent.node.backend)
    agent.node.iptables("-t", "nat", "-F")
    broken = agent.node.saves()
    with locked(agent.state, "test"):
        assert agent.ok("heal") == ""
    assert agent.node.saves() == broken


@pytest.mark.parametrize("fault", ["cluster missing", "cluster changed", "truncated", "unknown module", "no markers"])
@pytest.mark.slow
def test_heal_names_a_damaged_file_and_writes_nothing_from_it(agent: Agent, tmp_path: Path, fault: str) -> None:
    items = {"kind": "List", "items": [*CLUSTER["services"], *CLUSTER["endpoint_slices"]]}
    (tmp_path / "cluster.json").write_text(json.dumps(items))
    agent.node.module(cluster=str(tmp_path / "cluster.json"), remote_src=True, **agent.options,
                      backend=agent.node.backend)
    (tmp_path / "cluster.json").unlink()
    agent.node.iptables("-t", "nat", "-F")
    broken = agent.node.saves()
    path = agent.folder / "applied/kube_nat_chains.json"
    cached = next((agent.folder / "cache").glob("*.json.gz"))
    if fault == "cluster missing":
        cached.unlink()
    elif fault == "cluster changed":
        cached.write_bytes(cached.read_bytes()[:-1] + b"x")
    elif fault == "truncated":
        path.write_text(path.read_text()[:-20])
    elif fault == "unknown module":
        path = agent.folder / "applied/other.json"
        path.write_text("{}")
    else:
        document = json.loads(path.read_text())
        path.write_text(json.dumps({**document, "markers": {"rules": [["ipv4"]], "sets": {}}}))
    done = agent.run("heal")
    assert done.returncode == 1
    assert (str(cached) if "cluster" in fault else str(path)) in done.stderr
    assert "Traceback" not in done.stderr
    assert (agent.node.saves() == broken) == (fault != "unknown module")


@pytest.mark.slow
def test_heal_uses_the_copy_of_the_cluster_file(agent: Agent, tmp_path: Path) -> None:
    items = {"kind": "List", "items": [*CLUSTER["services"], *CLUSTER["endpoint_slices"]]}
    (tmp_path / "cluster.json").write_text(json.dumps(items))
    agent.node.module(cluster=str(tmp_path / "cluster.json"), remote_src=True, **agent.options,
                      backend=agent.node.backend)
    (tmp_path / "cluster.json").unlink()
    state = agent.node.saves()
    flush(agent.node, ("-t", "nat", "-F"), ("-t", "nat", "-X"))
    agent.ok("heal")
    assert agent.node.saves() == state


def test_the_agent_archive_is_reproducible() -> None:
    data, sha256 = agent_archive()
    agent_archive.cache_clear()
    assert agent_archive() == (data, sha256)
    assert hashlib.sha256(data).hexdigest() == sha256


@pytest.mark.slow
def test_the_agent_does_not_import_ansible(tmp_path: Path) -> None:
    (tmp_path / "agent.pyz").write_bytes(agent_archive()[0])
    with zipfile.ZipFile(tmp_path / "agent.pyz") as archive:
        parts = [name[:-3].replace("/", ".") for name in archive.namelist()
                 if name.endswith(".py") and not name.endswith("__.py")]
    # The archive also has the modules and their entry points, which only Ansible runs.
    parts = [part for part in parts
             if {"modules", "commands", "review", "runs"}.isdisjoint(part.split(".")[1:3]) or part.endswith(".cli")]
    assert len(parts) > 50
    code = f"import sys; sys.path.insert(0, {str(tmp_path / 'agent.pyz')!r}); import importlib\n" + "".join(
        f"importlib.import_module({part!r})\n" for part in parts)
    done = subprocess.run([sys.executable, "-I", "-S", "-c", code], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


@pytest.mark.slow
def test_install_and_remove_the_agent(agent: Agent) -> None:
    for check in (True, False):
        result = agent.install(check=check)
        assert result["changed"]
        assert result["path"] == str(agent.folder / "agent/nodenet.pyz")
        assert (agent.folder / "agent").exists() is not check
    assert not agent.install()["changed"]
    assert json.loads(agent.node.exec(sys.executable, result["path"], "--state-dir", str(agent.folder), "status"))
    apply_all(agent)
    rules = everything(agent.node)
    assert agent.install(state="absent", check=True)["changed"]
    assert agent.folder.exists()
    assert agent.install(state="absent")["changed"]
    assert not agent.folder.exists()
    assert not agent.install(state="absent")["changed"]
    assert everything(agent.node) == rules


@pytest.mark.slow
def test_other_files_in_the_state_directory_stay(agent: Agent) -> None:
    agent.install()
    (agent.folder / "notes.txt").write_text("mine")
    result = agent.install(state="absent")
    assert result["changed"]
    assert any("notes.txt" in warning for warning in result["warnings"])
    assert [path.name for path in agent.folder.iterdir()] == ["notes.txt"]


@pytest.mark.parametrize("path", ["/", "relative", "/var/.."])
def test_invalid_state_directories_are_refused(nft_node: Node, path: str) -> None:
    result = nft_node.module(state="absent", state_dir=path, remember=True)
    assert result["failed"]
    assert "state_dir" in result["msg"]
