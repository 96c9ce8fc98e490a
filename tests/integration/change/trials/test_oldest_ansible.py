# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The order of a rollout depends on how Ansible runs includes, so it is also tested with the oldest version."""

from __future__ import annotations

import re
from contextlib import ExitStack

import pytest
from support.harness.other_ansible import OLDEST, run_with
from support.networks.tried_site import SPARE, TriedSite, written_batches


@pytest.mark.seeded(cases=1)
@pytest.mark.play
@pytest.mark.parametrize("playbook", ["site.yml", "metal.nodenet.apply"])
def test_a_guarded_rollout_keeps_its_canary_and_rolls_back_a_batch(tmp_path, playbook):
    with ExitStack() as stack:
        site = TriedSite(stack, tmp_path)
        site.services["db"].endpoints = list(SPARE.values())
        failing = {"name": "health", "command": ["false"], "retries": 0}
        site.set([{"from": "pods", "to": "shop/db"}], {"node2": {"nodenet_probes": [failing]}}, ansible_pipelining=True)
        site.fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, "roles": ["metal.nodenet.node"]}])
        run = run_with(OLDEST, tmp_path, "ansible-playbook", "-i", "inventory.yml", playbook,
                       namespace=site.hosts["router"].name).failed()
        assert written_batches(run) == [["node1"], ["node2"]], run.text
        assert re.search(r"changed node1 .* rolled back node2 .*health.* not reached node3", run.flat), run.text
        assert [name for name, host in site.fleet.nodes.items() if SPARE[4] in host.save("ipv4")] == ["node1"]
        assert not site.has_guards()
