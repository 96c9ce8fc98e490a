# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A window needs nothing of the diagnosis, and neither Ansible's usual strategy nor its usual output."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest

pytestmark = pytest.mark.play
TOP = Path(__file__).parents[4]
DIAGNOSIS = ("plugin_utils/diagnose", "module_utils/diagnosis", "module_utils/audit", "module_utils/probes")


def copy_of_collection(folder):
    """Return the top of a copy in ``folder/collections``."""
    top = folder / "collections/ansible_collections/metal/nodenet"
    for name in ("plugins", "playbooks", "roles", "meta"):
        shutil.copytree(TOP / name, top / name, ignore=shutil.ignore_patterns("__pycache__"))
    shutil.copy(TOP / "galaxy.yml", top)
    return top


def test_a_probe_task_rolls_back_without_the_diagnosis_with_another_strategy_and_stdout_callback(make_fleet, tmp_path):
    fleet = make_fleet(2, node_calico_nat=True, calico_nat_floating_ip_mappings=[], node_probe_expectations=True)
    top = copy_of_collection(tmp_path)
    for name in DIAGNOSIS:
        shutil.rmtree(top / "plugins" / name)
    (tmp_path / "tmp").mkdir()
    fleet.write("own.yml", [{"ansible.builtin.shell": f"iptables-save >{tmp_path}/probed; false"}])
    # Ansible reads the path of the collections only once, so this needs a new process.
    settings = {"ANSIBLE_COLLECTIONS_PATH": f"{tmp_path}/collections:{os.environ['ANSIBLE_COLLECTIONS_PATH']}",
                "ANSIBLE_STRATEGY": "free", "ANSIBLE_STDOUT_CALLBACK": "ansible.posix.json", "ANSIBLE_PIPELINING": "1",
                "TMPDIR": str(tmp_path / "tmp")}
    done = subprocess.run(
        ["ansible-playbook", "-i", "inventory.yml", "metal.nodenet.apply", "-e", "nodenet_probe_tasks=own.yml"],
        cwd=tmp_path, env={**os.environ, **settings}, stdin=subprocess.DEVNULL, capture_output=True, text=True,
        check=False)
    assert str(top) in done.stdout and "No module named" not in done.stdout + done.stderr
    assert json.loads(done.stdout)["stats"]["node1"]["failures"] == 1
    assert "\n2 nodes: 1 rolled back, 1 not reached\n\nNot tried on node1: the API server and DNS" in done.stderr
    assert "\n\nCorrect the cause" in done.stderr
    assert "run_once" not in done.stderr
    assert "10.244.1.5" in (tmp_path / "probed").read_text() and ":KUBE-" not in str(fleet.saves())
    assert list(tmp_path.glob("tmp/nodenet-*")) == []
