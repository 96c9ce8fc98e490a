# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Exports and saved files that are encrypted with Ansible Vault."""

from __future__ import annotations

import gzip
import json
import os
import stat
import subprocess
from pathlib import Path

import pytest
from ansible.parsing.dataloader import DataLoader
from ansible.parsing.vault import VaultLib, VaultSecret
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.sources import load_cluster
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.vault import (
    decrypted_path,
    use_vault_passwords,
)
from support.drivers.own_tasks import drive_plays
from support.drivers.role import drive
from support.generators.saved_forms import pack_files
from support.harness.fleet import Fleet, cluster
from support.harness.playbooks import PlaybookRun

CLUSTER = cluster(["10.244.1.5"], nodes=["node1"])
EXPORT = json.dumps(CLUSTER).encode()
PASSWORD = "of the test"
WITH_PASSWORD = "--vault-password-file=password"


def encrypted(data):
    return VaultLib().encrypt(data, VaultSecret(PASSWORD.encode()))


@pytest.fixture(autouse=True)
def files(tmp_path):
    (tmp_path / "cluster.json").write_bytes(encrypted(EXPORT))
    (tmp_path / "password").write_text(PASSWORD)
    yield
    use_vault_passwords(DataLoader())


def use_passwords(*passwords):
    loader = DataLoader()
    loader.set_vault_secrets([("default", VaultSecret(password.encode())) for password in passwords])
    use_vault_passwords(loader)


@pytest.fixture(params=["file", "gzip", "directory", "text in a directory", "in an archive", "archive"])
def source(request, tmp_path):
    if request.param == "file":
        return str(tmp_path / "cluster.json")
    if request.param == "gzip":
        (tmp_path / "cluster.json").write_bytes(encrypted(gzip.compress(EXPORT)))
        return str(tmp_path / "cluster.json")
    if request.param == "archive":
        archive = Path(tmp_path, pack_files(tmp_path / "export", {"all.json": EXPORT}, ".tar.gz"))
        archive.write_bytes(encrypted(archive.read_bytes()))
        return str(archive)
    node, *others = CLUSTER["items"]
    name = "others.txt" if request.param == "text in a directory" else "others.json"
    members = {"node.json": json.dumps(node), name: encrypted(json.dumps({**CLUSTER, "items": others}))}
    return str(tmp_path / pack_files(tmp_path / "export", members, ".zip" if request.param == "in an archive" else ""))


def test_each_form_of_an_export_is_decrypted(source):
    use_passwords("another", PASSWORD)
    assert load_cluster([source]) == CLUSTER["items"]


@pytest.mark.parametrize(("passwords", "message"), [
    ((), "this run has no vault password"), (("wrong",), "no vault password of this run decrypts it")])
def test_a_file_that_cannot_be_decrypted_is_never_skipped(source, passwords, message):
    use_passwords(*passwords)
    with pytest.raises(ClusterFileError, match=f"^{source}.* is encrypted with Ansible Vault, .*{message}"):
        load_cluster([source])


@pytest.mark.parametrize("length", [16, 26, 27, 100, 101])
def test_a_file_that_is_cut_off_is_named(tmp_path, length):
    use_passwords(PASSWORD)
    (tmp_path / "cluster.json").write_bytes(encrypted(EXPORT)[:length])
    with pytest.raises(ClusterFileError, match=r"cluster\.json .*Ansible Vault"):
        load_cluster([str(tmp_path / "cluster.json")])


def test_only_the_user_can_read_the_decrypted_copy(tmp_path):
    use_passwords(PASSWORD)
    copy = Path(decrypted_path(str(tmp_path / "cluster.json")))
    assert [stat.S_IMODE(path.stat().st_mode) for path in (copy.parent, copy)] == [0o700, 0o600]


def test_a_node_says_that_it_cannot_decrypt(nft_node, tmp_path):
    assert "is encrypted with Ansible Vault" in nft_node.module(cluster=str(tmp_path / "cluster.json"))["msg"]


@pytest.mark.slow
def test_a_module_gets_the_objects(nft_node, tmp_path):
    plays = [{"hosts": "nodes", "tasks": [{"metal.nodenet.calico_masq": {"cluster": "cluster.json"}}]}]
    drive_plays(tmp_path, plays, {"node1": nft_node}).failed("this run has no vault password")
    drive_plays(tmp_path, plays, {"node1": nft_node}, WITH_PASSWORD).ok()
    assert "10.244.0.0/16" in nft_node.exec("ipset", "save")


@pytest.mark.play
def test_a_plan_leaves_no_decrypted_export(nft_node, tmp_path):
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db"}, "data": {"key": "never-stored"}}
    (tmp_path / "cluster.json").write_bytes(encrypted(json.dumps({**CLUSTER, "items": [*CLUSTER["items"], secret]})))
    Fleet(tmp_path, {"node1": nft_node}, nodenet_cluster_file="cluster.json", node_name="node1")
    # The quick way to run Ansible has its own handling of the temporary directory.
    done = subprocess.run(["ansible-playbook", "-i", "inventory.yml", WITH_PASSWORD, "metal.nodenet.plan"], text=True,
                          cwd=tmp_path, env={**os.environ, "ANSIBLE_LOCAL_TEMP": str(tmp_path / "temporary")},
                          stdin=subprocess.DEVNULL, capture_output=True, check=False)
    PlaybookRun(done.returncode, done.stdout, done.stderr).ok()
    assert "default/web0" in (tmp_path / ".nodenet/plan.md").read_text()
    assert not list((tmp_path / "temporary").iterdir())
    for path in filter(Path.is_file, tmp_path.rglob("*")):
        data = path.read_bytes()
        assert b"never-stored" not in (gzip.decompress(data) if path.suffix == ".gz" else data)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("packing", [".tar.gz", ""])
def test_the_inventory_and_saved_rules_are_decrypted(nft_node, tmp_path, packing):
    (tmp_path / "plain.json").write_bytes(EXPORT)
    assert nft_node.module(cluster=str(tmp_path / "plain.json"), node_name="node1", backend="nft")["changed"]
    saves = pack_files(tmp_path / "saves", {"node1.iptables-save": encrypted(nft_node.exec("iptables-nft-save"))},
                       packing)
    (tmp_path / "saved.nodenet.yml").write_text("plugin: metal.nodenet.cluster\ncluster: cluster.json\n")

    def offline(playbook, *options, **variables):
        return drive(tmp_path, f"metal.nodenet.{playbook}", *options, inventory="saved.nodenet.yml",
                     nodenet_saves=saves, node_calico_nat=False, **variables)

    offline("verify").failed("this run has no vault password")
    assert "1 node: 1 ok" in offline("verify", WITH_PASSWORD).ok().flat
    offline("explain", WITH_PASSWORD, source="node1", destination="default/web0").failed("lack the output of: nft list")
    assert "10.244.1.5" in (tmp_path / ".nodenet/explain.html").read_text()
