# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Controllers with different versions of Python agree about the same export."""

from __future__ import annotations

import subprocess
import sys

import pytest
from support.harness.fleet import Fleet, cluster

pytestmark = pytest.mark.new_processes

#: Python 3.11 on Linux writes 3 into the tenth byte of a gzip file, 3.11 on macOS 19, and 3.13 writes 255.
OTHER_PYTHON = """import gzip
from ansible.cli.playbook import main

own = gzip.compress
def compress(*arguments, **options):
    data = own(*arguments, **options)
    return data[:9] + bytes([{system}]) + data[10:]
gzip.compress = compress
main()
"""


@pytest.mark.play
@pytest.mark.parametrize("system", [255, 19])
def test_another_python_changes_nothing(nft_node, tmp_path, system):
    fleet = Fleet(tmp_path, {"node1": nft_node})
    fleet.write("cluster.json", cluster(["10.244.1.5"]))
    task = {"metal.nodenet.kube_nat_chains": {"cluster": "cluster.json", "node_name": "node1", "remember": True,
                                              "families": ["ipv4"], "state_dir": "{{ node_state_dir }}"}}
    fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, "tasks": [task]}])
    assert fleet.run("site.yml").ok().changed()
    script = tmp_path / "ansible-playbook"
    script.write_text(OTHER_PYTHON.format(system=system))
    done = subprocess.run([sys.executable, script, "-i", "inventory.yml", "site.yml"], cwd=tmp_path, text=True,
                          stdin=subprocess.DEVNULL, capture_output=True, check=True, timeout=100)
    assert "changed=0" in done.stdout
