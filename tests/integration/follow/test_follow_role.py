# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The role follow on a node without systemd. The scenario follow tests it with systemd."""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any

import pytest
from support.drivers.role import DrivenFleet, drive
from support.fakes.cluster_api import TOKEN, cluster_api, create_certificates, tls_api_server
from support.harness.agent import Agent
from support.harness.follower import apply_cluster, followed_cluster, follower
from support.harness.playbooks import PlaybookRun, write_inventory
from support.samples.builders import endpoint_slice, kubernetes_node, service

pytestmark = pytest.mark.slow

SELECT = {"Service": "metadata.name != 'left-out'"}
IGNORES_SELECT = "nodenet_select has no effect on the service of the role follow"


def run_role(agent: Agent, folder: Path, verbosity: str = "-vvv", **variables: Any) -> PlaybookRun:
    """Run the role. Its controller is outside of the node's namespace, so it does not ask the API by default."""
    write_inventory(folder, {"node1": agent.node})
    (folder / "site.yml").write_text("[{hosts: nodes, gather_facts: false, roles: [metal.nodenet.follow]}]")
    return drive(folder, "site.yml", verbosity, "--diff", **{
        "follow_token": TOKEN, "follow_kubeconfig": str(folder / "pki/kubeconfig"), "follow_check_credentials": False,
        "follow_state_dir": str(agent.folder), "follow_unit_dir": str(folder),
        "ansible_facts": {"service_mgr": "runit", "python": {"executable": sys.executable}}, **variables})


def test_without_systemd_the_suggested_command_works(nft_agent: Agent, tmp_path: Path) -> None:
    objects = [kubernetes_node("node-1"), service(), endpoint_slice("10.244.1.5")]
    apply_cluster(nft_agent, objects)
    with cluster_api(nft_agent.node, tmp_path / "pki") as api:
        api.put(*objects, endpoint_slice("10.244.9.9"))
        run = run_role(nft_agent, tmp_path).failed(f"--state-dir {nft_agent.folder} follow")
        assert TOKEN not in run.text
        assert IGNORES_SELECT not in run.flat
        with follower(nft_agent) as program:
            program.wait_for_log("default/web:http")


@pytest.mark.parametrize(("variables", "message"), [
    ({"follow_token": ""}, "role follow: follow_token is not set"),
    ({"follow_conntrack_timeouts": {"udp": "1h"}}, "role follow: conntrack_timeouts.udp: '1h' is not a number"),
    ({"follow_healthz_bind_address": "0.0.0.0"}, "role follow: healthz_bind_address: '0.0.0.0' is not an address"),
    ({"follow_servers": ["http://me:hidden@192.0.2.1"]}, "role follow: servers: 'http://192.0.2.1' is not a URL"),
])
def test_invalid_options_are_refused_first(nft_agent: Agent, tmp_path: Path, variables: dict[str, Any],
                                           message: str) -> None:
    create_certificates(tmp_path / "pki")
    # With -vvv, ansible-core 2.18 shows a traceback for each error of an action plugin.
    run = run_role(nft_agent, tmp_path, "-vv", **variables).failed(message)
    assert "hidden" not in run.text
    assert not nft_agent.folder.exists()


def test_a_token_replaces_old_credentials_and_nodenet_select_is_a_warning(nft_agent: Agent, tmp_path: Path) -> None:
    create_certificates(tmp_path / "pki")
    folder = nft_agent.folder / "follow"
    nft_agent.folder.mkdir(mode=0o700)
    folder.mkdir(mode=0o700)
    for name in ("token", "client.crt", "client.key"):
        (folder / name).write_text("of the operator")
    run = run_role(nft_agent, tmp_path, "-v", follow_service_manager="none", follow_token="reader",
                   nodenet_select=SELECT).ok()
    assert IGNORES_SELECT in run.flat
    assert sorted(path.name for path in folder.iterdir()) == ["ca.crt", "configuration.json", "token"]
    assert (folder / "token").read_text() == "reader"


def test_apply_warns_about_nodenet_select_only_while_the_service_runs(nft_agent: Agent, tmp_path: Path) -> None:
    objects = [kubernetes_node("node-1"), service(), endpoint_slice("10.244.1.5"),
               service("left-out", clusterIP="10.96.0.77")]
    fleet = DrivenFleet(tmp_path, {"node-1": nft_agent.node}, nodenet_cluster_file="cluster.json", node_name="node-1",
                        node_prerequisites=False, persistence_units="never", nodenet_select=SELECT)
    with followed_cluster(nft_agent, objects):
        assert IGNORES_SELECT not in fleet.playbook("apply", node_state_dir=str(nft_agent.folder)).ok().flat
        assert "left-out" not in nft_agent.node.save("ipv4")
        with follower(nft_agent) as program:
            program.wait(lambda: "left-out" in nft_agent.node.save("ipv4"))
            program.wait_for_update()
            assert IGNORES_SELECT in fleet.playbook("apply", "--check", node_state_dir=str(nft_agent.folder)).ok().flat


def test_a_refused_token_fails_the_role_before_it_is_installed(nft_agent: Agent, tmp_path: Path) -> None:
    with tls_api_server({}) as api:
        (tmp_path / "kubeconfig").write_text(json.dumps({
            "current-context": "c", "contexts": [{"name": "c", "context": {"cluster": "c", "user": "c"}}],
            "clusters": [{"name": "c", "cluster": api.cluster}], "users": [{"name": "c", "user": {}}]}))
        run = run_role(nft_agent, tmp_path, "-v", follow_kubeconfig=str(tmp_path / "kubeconfig"),
                       follow_token="revoked", follow_check_credentials=True, follow_service_manager="none")
    run.failed("the API server refuses the credentials in follow_token")
    assert not (nft_agent.folder / "follow").exists()
