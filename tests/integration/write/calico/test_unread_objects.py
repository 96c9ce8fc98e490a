# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""An export that gives Calico's modules the same rules changes nothing, and the node still restores these rules."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip
from support.drivers.calico import MODULES, everything
from support.harness.agent import Agent
from support.harness.fleet import cluster
from support.samples.guarded import run

NAMED = [{"external": "198.51.100.10", "endpoint": "mail/smtp-0"}]


def export(folder: Path, endpoint: str = "10.244.1.5", pool: str = "10.244.0.0/16", **more: Any) -> dict[str, Any]:
    """Write an export, and return the options that read it."""
    content = cluster([endpoint], **more)
    content["items"][-1]["spec"]["cidr"] = pool
    (folder / "cluster.json").write_text(json.dumps(content))
    return {"cluster": str(folder / "cluster.json"), "remote_src": True, "node_name": "node1", "guard": None}


def flush_and_restore(agent: Agent) -> None:
    agent.node.exec("nft", "flush", "ruleset")
    agent.ok("restore")


def test_other_endpoints_services_and_nodes_change_no_module(nft_agent: Agent, tmp_path: Path) -> None:
    for module, arguments in MODULES.items():
        assert run(nft_agent, module, **{**arguments, **export(tmp_path)})["changed"]
    rules, newer = everything(nft_agent.node), export(tmp_path, "10.244.2.9", services=2, nodes=("node1", "node3"))
    for module, arguments in MODULES.items():
        for check in (True, False):
            assert not run(nft_agent, module, **{**arguments, **newer}, check=check)["changed"], module
    flush_and_restore(nft_agent)
    assert everything(nft_agent.node) == rules


@pytest.mark.slow
def test_an_export_with_other_rules_is_stored_even_if_the_node_has_them(nft_agent: Agent, tmp_path: Path) -> None:
    run(nft_agent, calico_masq, **export(tmp_path))
    assert not run(nft_agent, calico_masq, **export(tmp_path, "10.244.2.9"))["changed"]
    other_pool = export(tmp_path, pool="10.245.0.0/16")
    assert nft_agent.node.module(module=calico_masq, **other_pool)["changed"]
    result = run(nft_agent, calico_masq, **other_pool)
    assert result["remembered"] and not result["plan_sha256"]
    nft_agent.node.exec("ipset", "flush")
    flush_and_restore(nft_agent)
    assert "10.245.0.0/16" in nft_agent.node.exec("ipset", "save")


@pytest.mark.slow
@pytest.mark.parametrize(("node", "is_change"), [("node2", False), ("node3", False), ("node1", True)])
def test_a_named_pod_changes_only_the_node_that_has_it(nft_agent: Agent, tmp_path: Path, node: str,
                                                       is_change: bool) -> None:
    def run_with(name: str, address: str) -> dict[str, Any]:
        return run(nft_agent, floating_ip, mappings=NAMED, **export(tmp_path, address),
                   named_pods={"mail/smtp-0": [name, {"ipv4": address}, True]})

    run_with("node2", "10.244.2.10")
    assert run_with(node, "10.244.3.10")["changed"] == is_change
    flush_and_restore(nft_agent)
    assert ("10.244.3.10" in nft_agent.node.save("ipv4")) == is_change
