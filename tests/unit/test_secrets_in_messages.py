# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""No message about a user's file quotes what could be a key. All keys here are invented."""

from __future__ import annotations

import base64
import hashlib
import json
import random
from contextlib import suppress

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.module_utils.messages import one_line, short_repr
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_files import SavedState
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.saved_names import COMMANDS
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.api_options import ApiOptions
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.file import load_items
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.init.repository import (
    RepositoryError,
    find_additions,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.settings import ScenarioError, read_settings

DIGEST = hashlib.sha512(b"invented").digest()
KEY = base64.b64encode(DIGEST[:32]).decode()
#: A text, and the part of it that is secret.
SECRETS = [
    (f"wg0\t{KEY}\t51820", KEY[:12]), (f"PrivateKey={KEY}", KEY[:12]), (f"{'x ' * 140}{KEY}", KEY[:12]),
    (base64.urlsafe_b64encode(DIGEST).decode(), KEY[:4]), (f"key {DIGEST.hex()}", DIGEST.hex()[:12]),
    ("-----BEGIN EC PRIVATE KEY-----\nshort\n-----END EC PRIVATE KEY-----", "short"),
    ("eyJhbGciOiJub25lIn0.e30.c2ln", "c2ln"), ("join abcdef.0123456789abcdef", "0123456789"),
    (f"K10{DIGEST[:32].hex()}::server:hunter2", "hunter2"), ("https://admin:hunter2@example.test", "hunter2"),
    ("password: hunter2", "hunter2"), ('{"token":"hunter2"}', "hunter2"), ("Authorization: Bearer hunter2", "hunter2")]
#: What comes before a pasted line.
BEGINNINGS = ["", "default via 192.0.2.1 dev eth0\n", "*nat\n:PREROUTING ACCEPT [0:0]\n", "-P INPUT ACCEPT\n", "[]\n",
              "table ip nat {\n", "table ip nat {\n}\n", "create a hash:ip\n", "-A -t 10.96.0.1:80 -s rr\n",
              "1: lo: <LOOPBACK,UP> mtu 65536\n", "0:\tfrom all lookup local\n", "interface: wg0\n"]


@pytest.mark.parametrize(("text", "secret"), SECRETS, ids=range(len(SECRETS)))
def test_a_quoted_value_has_no_secret(text, secret):
    for shown in (one_line(text), one_line(ValueError(text)), short_repr(text), short_repr({"a": [text]})):
        assert secret not in shown


def test_each_wireguard_key_is_hidden():
    chance = random.Random(1)
    assert {one_line(base64.b64encode(chance.randbytes(32)).decode()) for _key in range(2000)} == {"***"}


@pytest.mark.parametrize("text", [
    "endpoint-5OJB2KTY-default/web/tcp/http__10.244.1.5/8080", "KUBE-SEP-IT2ZTR26TO4XFPTO",
    "cali-pi-_4yi5_iSUAwsU8zMHTk9",
    "cali40s:qMt7iLlGDhvLnCjM0l9nzxb", "kube-system/calico-kube-controllers-5d78c9869d-x7k2p", "fd00:10:244:1::13/128",
    "bpfHostNetworkedNATWithoutCTLB", "ServiceLoadBalancerSourceRangesForNodes", "default/token-service:https",
    "/home/Ana/Backups/Prod-2026-01-31T10-00-00Z/node1.nft", f"snapshots/cluster-{DIGEST[:32].hex()}.json.gz"])
def test_names_and_paths_stay(text):
    assert one_line(text) == text


@pytest.mark.parametrize("suffix", COMMANDS)
def test_a_pasted_line_in_a_saved_file_is_not_quoted(tmp_path, suffix):
    for beginning in BEGINNINGS:
        for line, secret in ((f"wg0\t{KEY}\t51820\toff", KEY[:12]), ("mysql -phunter2", "hunter2")):
            (tmp_path / f"node1.{suffix}").write_text(f"{beginning}{line}\n")
            node = SavedState(str(tmp_path / "node1"), skips_bad_files=True)
            with suppress(NetfilterError):
                node.read_all()
            assert secret not in str(node.warnings)


def test_the_message_still_has_file_line_and_expectation(tmp_path):
    (tmp_path / "node1.ipset").write_text(f"create a hash:ip\nadd a 192.0.2.1\nwg0 {KEY}\nadd a 192.0.2.2\n")
    node = SavedState(str(tmp_path / "node1"), skips_bad_files=True)
    node.read_all()
    assert "node1.ipset cannot be read at line 3: not a line of ipset save or ipset list. Save" in str(node.warnings)


@pytest.mark.parametrize("content", [
    f"{KEY}: 1\n{KEY}: 2\n", f'{{"{KEY}": 1, "{KEY}": 2}}', f"a: !!int {KEY}", f"error: no such token {KEY}\n",
    json.dumps({"type": "ERROR", "object": {"message": KEY}}), json.dumps({"kind": f"{KEY} List", "items": 1})],
    ids=range(6))
def test_an_error_about_a_cluster_file_has_no_key(tmp_path, content):
    (tmp_path / "cluster").write_text(content)
    with pytest.raises(ClusterFileError, match=r"cluster.*\*\*\*") as error:
        load_items(str(tmp_path / "cluster"), [])
    assert KEY[:12] not in str(error.value)


def test_a_kubeconfig_in_base64_is_not_shown_as_a_path(monkeypatch):
    encoded = base64.b64encode(f"users:\n- user:\n    token: {KEY}\n".encode()).decode()
    monkeypatch.setenv("KUBECONFIG", encoded)
    for api in ({}, {"kubeconfig": encoded}):
        with pytest.raises(ClusterFileError, match=r"kubeconfig \*\*\* "):
            ApiOptions(api)


def test_a_yaml_error_has_the_place_but_no_excerpt(tmp_path):
    for name in ("settings.yml", ".gitlab-ci.yml"):
        (tmp_path / name).write_text("variables:\n  DB: hunter2: x\n")
    with pytest.raises(ScenarioError, match="mapping values are not allowed here at line 2, column 14$"):
        read_settings(tmp_path / "settings.yml", tmp_path)
    with pytest.raises(RepositoryError, match="mapping values are not allowed here at line 2, column 14$"):
        find_additions(tmp_path, "gitlab")
