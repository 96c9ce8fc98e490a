# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A write of the Services, its printed undo and ``remove`` leave the rules of a running kube-proxy alone."""

from __future__ import annotations

import re
from contextlib import ExitStack

import pytest
from lab import readme
from lab.cluster import Lab
from lab.example import SITE, move_web1, replace_pod, save_readme_files, start_clients, start_old_pod
from support.harness.playbooks import PlaybookRun

pytestmark = pytest.mark.spoils_lab

_STATE = "/var/lib/nodenet"
_OPTIONS = f"{_STATE}/applied/kube_nat_chains.json"


def _type(lab: Lab, command: str) -> PlaybookRun:
    done = lab.ctl.run("env", "-C", SITE, "bash", "-ec", command)
    print(f"$ {command.strip()}\n{done.stdout.rpartition('PLAY RECAP')[2]}")
    return PlaybookRun(done.returncode, done.stdout, done.stderr).ok()


def _rules(lab: Lab) -> dict[str, list[str]]:
    """Return the rules of each node in both modes of kube-proxy, without counters."""
    return {name: [*re.findall(r"(?m)^-A .*", node.exec("sh", "-ec", "iptables-save; ip6tables-save")),
                   *node.exec("nft", "--stateless", "list", "ruleset").splitlines()]
            for name, node in lab.nodes.items()}


def _nodes_with(lab: Lab, path: str) -> list[str]:
    return [name for name, node in lab.nodes.items() if not node.run("test", "-e", path).returncode]


def test_no_connection_is_lost_by_the_write_its_undo_and_remove(lab: Lab) -> None:
    export, check, write, _undo = readme.COMMANDS
    with ExitStack() as cleanup, ExitStack() as old_server:
        start_old_pod(lab, old_server)
        save_readme_files(lab)
        # docs/follow.md, "From kube-proxy to follow": its mode is not that in kube-proxy's ConfigMap.
        lab.ctl.write(f"{SITE}/host_vars/node3.yml", "kube_nat_mode: nftables")
        lab.ctl.write(f"{SITE}/group_vars/nodes/services.yml", "node_kube_nat: true")
        clients = start_clients(lab, cleanup)
        assert "equal those of the running kube-proxy" in _type(lab, check).flat
        written = _type(lab, write)
        assert _nodes_with(lab, _OPTIONS) == list(lab.nodes)

        replace_pod(lab, old_server)
        rules = _rules(lab)
        undos = dict.fromkeys(re.findall(r"ansible-playbook .*metal\.nodenet\.rollback.*", written.stdout))
        for undo in undos:
            _type(lab, undo)
            assert _rules(lab) == rules, "the undo has changed kube-proxy's rules"
            assert not _nodes_with(lab, _OPTIONS), "the undo has left the stored options"
        if undos:
            # The removal must find something to remove.
            lab.exec("ctl", "bash", "-ec", export.replace("mkdir ", "mkdir -p "))
            _type(lab, check + write)
            assert _nodes_with(lab, _OPTIONS) == list(lab.nodes)

        # The inventory refuses losses, and this command accepts none.
        removed = _type(lab, "ansible-playbook -i inventory.yml metal.nodenet.remove")
        assert _rules(lab) == rules, "remove has changed kube-proxy's rules"
        assert not _nodes_with(lab, _STATE)
        assert re.search(r"left to (the running )?kube-proxy", removed.flat), removed.text
        assert "LOSS" not in removed.text
        move_web1(lab, 3)
        results = [client.stop() for client in clients]
    print(results)
    assert all(succeeded and not failed for succeeded, failed, _errors in results)
