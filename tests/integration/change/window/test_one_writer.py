# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A change window needs nothing of the diagnosis, and stops if Ansible lacks one of its hooks."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest
from support.drivers.calico import remove_link_local_addresses
from support.harness.fleet import Fleet, cluster
from support.harness.playbooks import PlaybookRun
from support.harness.preloading import node_environment

pytestmark = pytest.mark.play
TOP = Path(__file__).parents[4]
DIAGNOSIS = ("plugin_utils/diagnose", "module_utils/diagnosis", "module_utils/audit", "module_utils/probes")
CALICO = {"node_calico_nat": True, "calico_nat_floating_ip_mappings": []}


@pytest.fixture
def fleet(tmp_path, nft_node):
    remove_link_local_addresses(nft_node)
    path = str(tmp_path / "cluster.json")
    created = Fleet(tmp_path, {"node1": nft_node}, nodenet_cluster_file=path, node_cluster=[path], node_name="node1",
                    node_prerequisites=False, persistence_units="never")
    created.write("cluster.json", cluster(["10.244.1.5"]))
    return created


def copy_of_collection(folder):
    """Return the top of a copy in the place where ``run_in_copy`` finds it."""
    top = folder / "collections/ansible_collections/metal/nodenet"
    for name in ("plugins", "playbooks", "roles", "meta"):
        shutil.copytree(TOP / name, top / name, ignore=shutil.ignore_patterns("__pycache__"))
    shutil.copy(TOP / "galaxy.yml", top)
    return top


def run_in_copy(folder, playbook, *options, **variables):
    """Start a new process, because Ansible reads the path of the collections only once."""
    environment = {**os.environ, "ANSIBLE_COLLECTIONS_PATH": str(folder / "collections"),
                   "ANSIBLE_COLLECTIONS_SCAN_SYS_PATH": "false", **node_environment(is_preloaded=False)}
    done = subprocess.run(
        ["ansible-playbook", "-i", "inventory.yml", f"metal.nodenet.{playbook}", *options, "-e", json.dumps(variables)],
        cwd=folder, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=240, check=False)
    return PlaybookRun(done.returncode, done.stdout, done.stderr)


def test_a_change_window_works_in_a_copy_without_the_diagnosis(fleet):
    top = copy_of_collection(fleet.folder)
    for name in DIAGNOSIS:
        shutil.rmtree(top / "plugins" / name)
    for playbook, variables in (("plan", {}), ("apply", {"nodenet_plan": ".nodenet/plan.json"})):
        run = run_in_copy(fleet.folder, playbook, **CALICO, **variables)
        assert "No module named" not in run.ok().text
    assert "10.244.1.5" in fleet.nodes["node1"].save("ipv4")
    run_in_copy(fleet.folder, "rollback").ok()
    assert "10.244.1.5" not in fleet.nodes["node1"].save("ipv4")
    assert "diagnos" in run_in_copy(fleet.folder, "verify").failed().text


@pytest.mark.parametrize(("file", "hook", "options", "job"), [
    ("playbooks/callback_plugins/nodenet_time_limit.py", "ActionBase.__init__ =", [], "enforce nodenet_node_timeout"),
    ("plugins/plugin_utils/common/runtime/running_playbook.py", "manager._start_at_done", ["--tags=kube_nat"],
     "check what --tags")])
def test_apply_stops_with_a_message_if_a_hook_of_ansible_is_gone(fleet, file, hook, options, job):
    top = copy_of_collection(fleet.folder)
    text = (top / file).read_text()
    assert hook in text
    (top / file).write_text(text.replace(hook, hook.replace("._", ".renamed_")))
    run_in_copy(fleet.folder, "apply", *options).failed(f"metal.nodenet cannot {job}")
    assert "KUBE-" not in fleet.nodes["node1"].save("ipv4")
