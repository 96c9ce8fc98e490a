# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The attribute ``async`` of each module says what Ansible does with that keyword."""

from __future__ import annotations

import json
import re
import subprocess

import pytest
from support.drivers.role import DrivenFleet
from support.harness.fleet import TOP

MODULES = sorted({path.stem for path in (TOP / "plugins/modules").glob("*.py")} - {"_run_code", "_ask_resident"})


@pytest.mark.slow
def test_each_module_documents_whether_it_supports_async(nft_node, tmp_path):
    names = [f"metal.nodenet.{module}" for module in MODULES]
    pages = json.loads(subprocess.run(["ansible-doc", "--json", *names], stdin=subprocess.DEVNULL, capture_output=True,
                                      check=True).stdout)
    documented = {name: pages[name]["doc"]["attributes"].get("async", {}).get("support") for name in names}

    fleet = DrivenFleet(tmp_path, {"node1": nft_node}, ansible_async_dir=str(tmp_path / "jobs"))
    # With an unknown option, a module that starts as a job ends at once, and changes nothing.
    tasks = [{"name": name, name: {"unknown": True}, "async": 60, "poll": 1, "ignore_errors": True} for name in names]
    fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, "tasks": tasks}])
    outputs = dict(re.findall(r"TASK \[(\S+)\](.*?)(?=TASK \[|PLAY RECAP)", fleet.run("site.yml").ok().flat))
    assert documented == {name: "full" if "ansible_job_id" in outputs[name] else "none" for name in names}
    for name in names:
        if documented[name] == "none":
            # The second text is that of ansible-core 2.18.
            assert re.search("does not support async|async is not supported", outputs[name]), outputs[name]
