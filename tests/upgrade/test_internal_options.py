# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A task can still set the options that ``internal`` has replaced."""

from __future__ import annotations

import pytest
from support.harness.node import node
from support.harness.playbooks import run_plays
from support.samples.builders import endpoint_slice, service


@pytest.mark.slow
@pytest.mark.play
@pytest.mark.ci
def test_the_old_names_have_their_effect_beside_the_new_one(tmp_path):
    services = {"services": [service()], "endpoint_slices": [endpoint_slice("10.244.1.5")]}
    (tmp_path / "cluster.json").write_text('{"apiVersion": "v1", "kind": "List", "items": []}')
    on_node = {"cluster": str(tmp_path / "cluster.json"), "remote_src": True}
    failing = {"its SHA-256 is": {**on_node, "cluster_sha256": "0" * 64, "internal": {"review": False}},
               "internal: Unsupported parameters|internal: reviw": {**services, "internal": {"reviw": True}}}
    tasks = [{"metal.nodenet.kube_nat_chains": {**services, **options}, "check_mode": True, "register": "result",
              "failed_when": f"result is failed or ('review' in result) != {bool(options)}"}
             for options in ({}, {"review": True}, {"internal": {"review": True}})]
    tasks += [{"metal.nodenet.kube_nat_chains": options, "register": "result",
               "failed_when": f"result.msg is not search({message!r})"} for message, options in failing.items()]
    with node() as host:
        run_plays(tmp_path, [{"hosts": "all", "tasks": tasks}], {"node1": host}).ok()
