# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Values of a vault that are parts of names. ansible-core 2.22 masks them for callbacks; versions.sh runs that."""

from __future__ import annotations

from pathlib import Path

import pytest
from ansible.parsing.vault import VaultLib, VaultSecret
from ansible.release import __version__ as ansible_version
from support.harness.fleet import Fleet
from support.harness.node import Node
from support.samples.builders import service

pytestmark = [pytest.mark.play, pytest.mark.skipif(
    tuple(map(int, ansible_version.split(".")[:2])) < (2, 22), reason="this ansible-core masks no values")]
SENTENCE = " ".join(f"hidden{number}" for number in range(30))


@pytest.fixture
def fleet(nft_node: Node, tmp_path: Path) -> Fleet:
    """The vault has the node's domain, a word of an outcome, a word of our own names, and a long text."""
    secrets = f"domain: example.com\nword: rolled\nuser: nodenet\nsentence: {SENTENCE}\n"
    (tmp_path / "group_vars").mkdir()
    (tmp_path / "group_vars/all.yml").write_bytes(VaultLib().encrypt(secrets, VaultSecret(b"made-up-for-this-test")))
    (tmp_path / "key").write_text("made-up-for-this-test")
    return Fleet(tmp_path, {"node1.example.com": nft_node}, kube_nat_services=[service()], persistence_units="never",
                 kube_nat_endpoint_slices=[], node_prerequisites=False)


def test_the_tables_count_each_node_once_and_show_no_secret(fleet: Fleet) -> None:
    key = f"--vault-password-file={fleet.folder}/key"
    assert "1 node" in fleet.playbook("plan", key).ok().stdout.partition("PLAY RECAP")[2]
    probe = {"name": "{{ sentence }}", "command": ["false"], "retries": 0}
    table = fleet.playbook("apply", key, nodenet_probes=[probe]).failed().stdout.partition("PLAY RECAP")[2]
    assert " back\n" in table.partition("1 node: 1 ")[2]
    assert "hidden" not in table
    done = fleet.playbook("apply", key).ok()
    assert "1 node: 1 changed" in done.stdout
    assert "example.com" not in done.text
