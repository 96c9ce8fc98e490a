# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Imports in ``plugins/module_utils`` point down only. docs/architecture.md explains the layers."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from pathlib import Path

import pytest

_UTILS = Path(__file__).parents[3] / "plugins/module_utils"
_PACKAGE = "ansible_collections.metal.nodenet.plugins."
_INSIDE = _PACKAGE + "module_utils."

#: Folder to its layers, the topmost first. Files and folders of one line do not import each other.
_LAYERS: dict[str, tuple[tuple[str, ...], ...]] = {
    "": (
        ("node",),
        ("audit",),
        ("kube_proxy", "felix"),
        ("cluster", "reconcile"),
        ("runtime_files",),
        ("state_dir", "trace"),
        ("stored", "node_state"),
        ("netfilter",),
        ("messages", "memo", "files", "_zip_import"),
    ),
    "cluster": (
        ("kinds", "watch"),
        ("input", "reduce", "api_client"),
        ("file", "kept_fields"),
        ("fields", "transcript"),
    ),
    "kube_proxy": (
        ("readiness",),
        ("module",),
        ("arguments", "rules", "tables", "review"),
        ("differences",),
        ("detect", "older_state", "programmed"),
        ("ipvs",),
        ("iptables", "nftables", "other_proxies"),
        ("service_ports",),
        ("checks", "topology"),
        ("objects", "options"),
        ("versions", "name_hash", "stale_flows"),
    ),
    "kube_proxy/objects": (
        ("cluster",),
        ("endpoint_slices",),
        ("services",),
        ("fields",),
    ),
    "kube_proxy/detect": (
        ("detect", "ipvs"),
        ("running", "rules", "tables", "cluster"),
        ("configuration", "sources"),
    ),
    "kube_proxy/iptables": (
        ("desired", "stale_flows"),
        ("frontends", "service_chains", "fixed_chains", "jumps", "ownership"),
        ("context",),
        ("chain_names",),
    ),
    "kube_proxy/readiness": (
        ("report",),
        ("requirements", "traffic", "ipvs"),
        ("node_ports",),
        ("findings",),
    ),
    "kube_proxy/nftables": (
        ("desired",),
        ("current", "frontends", "older_state"),
        ("service_rules", "fixed_objects"),
        ("endpoint_rules",),
        ("context",),
        ("names",),
    ),
    "node": (
        ("cli", "run_module", "commit_guard", "nftables_readiness", "node_audit", "arguments", "ipvs_cleanup"),
        ("session", "node_agent", "packet_trace", "compare_saves"),
        ("follow",),
        ("healing",),
        ("commit_confirm", "result_cache", "earlier_runs"),
        ("lock", "modules", "installed_agent", "connection_probe"),
        ("last_applied",),
    ),
    "node/commit_confirm": (
        ("rollback",),
        ("confirm", "steps"),
        ("timer", "snapshot"),
        ("guard", "owned", "tables"),
    ),
    "node/follow": (
        ("follow",),
        ("statistics",),
        ("updater", "store", "health_checks", "followed"),
        ("resources", "options", "schedule", "http_servers", "systemd", "garbage", "prometheus", "markers"),
        ("http_messages", "conntrack_timeouts"),
    ),
    "node/healing": (
        ("heal",),
        ("reapply",),
        ("markers",),
    ),
    "reconcile": (
        ("run", "detection", "iptables", "nftables"),
        ("replacement", "reconcile", "definition"),
        ("dataplane",),
        ("context",),
        ("states", "traffic", "node_rules", "differences", "failure"),
        ("timings", "flow_cleanup"),
    ),
    "felix": (
        ("masquerade", "floating_ips", "service_loops", "host_ips"),
        ("detect",),
        ("module", "shared_chains", "desired", "ip_pools"),
        ("matches", "options", "fields"),
        ("rule", "versions"),
        ("names",),
    ),
    "trace": (
        ("show",),
        ("compare",),
        ("evaluate",),
        ("parse",),
        ("model",),
    ),
    "netfilter": (
        ("restore", "saved"),
        ("plan", "kernel", "nftables"),
        ("rules",),
        ("model", "errors", "ipvs"),
    ),
}


def _imports(path: Path) -> Iterator[str]:
    for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            assert not node.level, path
            yield from (f"{node.module}.{alias.name}" for alias in node.names)


def _members(folder: str) -> set[str]:
    return {path.stem for path in (_UTILS / folder).iterdir() if path.suffix == ".py" or path.is_dir()} - {
        "__init__", "__pycache__"}


@pytest.mark.parametrize("folder", _LAYERS)
def test_every_file_has_a_layer(folder: str) -> None:
    assert sorted(name for layer in _LAYERS[folder] for name in layer) == sorted(_members(folder))


@pytest.mark.parametrize("folder", _LAYERS)
def test_imports_point_down(folder: str) -> None:
    level = {name: number for number, layer in enumerate(_LAYERS[folder]) for name in layer}
    prefix = _INSIDE + (folder.replace("/", ".") + "." if folder else "")
    for name in level:
        path = _UTILS / folder / name
        for file in sorted(path.rglob("*.py")) if path.is_dir() else [path.with_suffix(".py")]:
            for imported in _imports(file):
                if imported.startswith(prefix):
                    other = imported[len(prefix):].split(".")[0]
                    assert other == name or level[other] > level[name], f"{file} imports {imported}"


def test_nodes_import_nothing_from_the_controller() -> None:
    for path in _UTILS.rglob("*.py"):
        for name in _imports(path):
            assert not name.startswith(_PACKAGE) or name.startswith(_INSIDE), f"{path} imports {name}"


def test_one_file_needs_ansible() -> None:
    found = {path.name for path in _UTILS.rglob("*.py") for name in _imports(path) if name.startswith("ansible.")}
    assert found == {"run_module.py"}


def test_one_file_starts_processes() -> None:
    modules = ("subprocess.", "subprocess", "multiprocessing", "pty", "asyncio")
    found = {path.name for path in _UTILS.rglob("*.py") for name in _imports(path) if name.startswith(modules)}
    assert found == {"process.py"}
    for path in _UTILS.rglob("*.py"):
        text = path.read_text(encoding="utf-8")
        assert path.name == "process.py" or not any(word in text for word in ("os.fork(", "os.exec", "os.system(")), (
            path
        )
