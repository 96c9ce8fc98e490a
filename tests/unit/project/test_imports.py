# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Plugins import each other by relative names, and at their start."""

from __future__ import annotations

import ast
import re
import subprocess
import sys
from pathlib import Path

_PLUGINS = Path(__file__).parents[3] / "plugins"
#: The borders at which a run loads only the code that it needs. On a node, that code is in memory.
_IMPORTING_LATE = {"action/cluster_snapshot.py", "action/plan_report.py", "modules/node_audit.py",
                   "filter/_api_access.py", "plugin_utils/common/bundles/contents.py",
                   "plugin_utils/common/bundles/layouts.py", "plugin_utils/diagnose/audit/expectations.py",
                   "plugin_utils/change/role/api_route.py", *(
    f"module_utils/{path}.py" for path in (
        "commands/cli", "runs/rule_modules", "runs/module_run", "commands/steps", "agent/healing/heal",
        "agent/healing/markers", "reconcile/context", "reconcile/node_rules", "reconcile/run", "reconcile/traffic",
        "agent/follow/saved_objects", "agent/pod_unit", "agent/pod_service",
        "trace/evaluate/rule_set", "agent/session", "review/outlook", "agent/commit_confirm/rollback",
        "agent/taken_over", "agent/role_entries", "detectors/lockout", "commands/trials", "agent/pod_entries",
        "felix/iptables/jump_places", "agent/healing/places", "review/service_writer",
        "agent/healing/confirmed", "agent/healing/pools", "agent/held_sources", "agent/healing/filter_commands",
        "agent/healing/confirmed_places", "commands/node_audit", "audit/comparison",
        "agent/commit_confirm/self_check", "agent/commit_confirm/trial_phase", "reconcile/iptables/route_localnet",
        "egress/module", "felix/floating_ips/module", "felix/floating_ips/entries", "agent/own_entries",
        "agent/follow/follow", "agent/last_rules", "agent/older_runs", "ingress/module",
        "commands/commit_guard",
        "commands/node_agent", "commands/resident", "expectations/trials/sending", "cluster/fields",
        "expectations/expectation", "agent/commit_confirm/guard", "agent/commit_confirm/unattended",
        "runs/steps", "review/step_effects", "review/changed_ways", "runs/node_gate"))}


def test_imports_are_relative_and_rarely_in_functions():
    """The package has another name in the archive of the code. Late imports hide dependencies, so they are few."""
    late = set()
    for path in _PLUGINS.rglob("*.py"):
        source = path.read_text(encoding="utf-8")
        # To parse all files takes seconds.
        if not re.search(r" from \.|(from|import) .*metal\.nodenet", source):
            continue
        for node in ast.walk(ast.parse(source)):
            if isinstance(node, (ast.Import, ast.ImportFrom)):
                assert "metal.nodenet" not in ast.unparse(node), path
            if isinstance(node, ast.FunctionDef) and any(getattr(inner, "level", 0) for inner in ast.walk(node)):
                late.add(str(path.relative_to(_PLUGINS)))
    assert late == _IMPORTING_LATE


def test_a_module_loads_no_comparison_of_traffic_and_no_reader_of_saved_nodes():
    script = ("import sys, ansible_collections.metal.nodenet.plugins.modules.floating_ip\n"
              "print(*(name.partition('.module_utils.')[2] for name in sys.modules if '.nodenet.' in name))")
    loaded = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True).stdout.split()
    assert "felix.floating_ips.module" in loaded
    large = ("trace.compare.rows", "trace.parse", "node_state.from_files", "reconcile.additions.plan", "kube_proxy")
    assert [name for name in loaded if name.startswith(large)] == []


def test_a_look_loads_no_client_of_the_api_and_no_traces_of_expectations():
    script = ("import sys\n"
              "from ansible_collections.metal.nodenet.plugins.module_utils.commands import steps\n"
              "from ansible_collections.metal.nodenet.plugins.module_utils.review import outlook\n"
              "print(*(name.rpartition('.module_utils.')[2] for name in sys.modules))")
    loaded = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True).stdout.split()
    assert "review.outlook" in loaded
    assert not {"cluster.api_client", "http.client", "expectations.node_check"}.intersection(loaded)


def test_the_role_loads_no_planner_no_tracer_and_no_reader_of_rules_on_the_controller():
    plugins = [f"ansible_collections.metal.nodenet.plugins.{path.parent.name}.{path.stem}" for pattern in (
        "action/_change_step.py", "filter/*.py", "lookup/*.py") for path in _PLUGINS.glob(pattern)]
    script = f"import sys, {', '.join(plugins)}\nprint(*(name.rpartition('.module_utils.')[2] for name in sys.modules))"
    loaded = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True).stdout.split()
    assert "runs.arguments" in loaded
    assert not {"reconcile.context", "node_state.state", "trace.evaluate.rule_set", "netfilter.kernel.iptables",
                "netfilter.kernel.nft", "cluster.api_client"}.intersection(loaded)
