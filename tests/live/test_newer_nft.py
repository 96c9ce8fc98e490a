# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Sets that the nft of Debian 13 has written crash nft 1.0.6, which kube-proxy's image has."""

from __future__ import annotations

import json
import os
import subprocess
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.modules import nftables_readiness
from live.binaries import KUBERNETES
from live.kube_proxy import Proxy, start_kube_proxy
from support.builders import endpoint_slice, kubernetes_node, service
from support.cluster_api import cluster_api
from support.node import node
from support.waiting import wait_until

ITEMS = [kubernetes_node("node1", None, [{"type": "InternalIP", "address": "192.0.2.11"}]), service(),
         endpoint_slice("10.244.1.5")]


@pytest.mark.parametrize(("content", "crashes"), [
    ("set s { type ipv4_addr; }", True), ("map s { type ipv4_addr . mark : verdict; }", True), ("", True),
    ("set s { typeof ip saddr; }", False), ("set s { type ipv4_addr . mark; }", False)])
def test_the_report_agrees_with_kube_proxy(tmp_path, content, crashes):
    """Without content, the collection writes its own table with the newer nft."""
    if "v1.0.6 " not in subprocess.check_output(["nft", "--version"], text=True):
        pytest.skip("kube-proxy uses the nft of this machine, which is not 1.0.6")
    newer = Path(subprocess.check_output([Path(__file__).parents[1] / "tools/newer_nft.sh"], text=True).strip())
    (tmp_path / "cluster.json").write_text(json.dumps({"kind": "List", "items": ITEMS}))
    options = {"cluster": str(tmp_path / "cluster.json"), "node_name": "node1",
               "environment": {"PATH": f"{newer.parent}:{os.environ['PATH']}"}}
    with node() as one, cluster_api(one, tmp_path / "pki") as api:
        if content:
            one.exec(str(newer), f"table inet other {{ {content}; }}")
        else:
            assert one.module(mode="nftables", **options)["changed"]
        assert ("nft_crash" in one.module(module=nftables_readiness, **options)["counts"]) == crashes
        api.replace([*ITEMS, service("new", clusterIP="10.96.0.99")])
        with start_kube_proxy(one, Proxy(KUBERNETES, "nftables"), tmp_path, "node1"):
            def has_rules():
                return "10.96.0.99" in one.exec(str(newer), "list", "ruleset")

            wait_until(lambda: "segmentation fault" in (tmp_path / "log").read_text() or has_rules(), "it has synced")
            assert has_rules() != crashes
