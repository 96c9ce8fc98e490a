# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A review begins with who will write the Services, if that changes."""

from __future__ import annotations

import json
import shutil
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from support.fakes.programs import kube_proxy, running
from support.harness.node import node
from support.networks.quick_site import QuickSite
from support.networks.reviewed_site import Site

pytestmark = pytest.mark.slow
CALICO: dict[str, Any] = {"node_calico_nat": True, "calico_nat_floating_ip_mappings": [],
                          "calico_nat_masq_pools": [{"cidr": "10.244.0.0/16", "masquerade": True}],
                          "calico_nat_service_loop_block_cidrs": []}
TAKEN = "the collection will write them instead of kube-proxy (see node_kube_nat)"
LEFT = "the collection leaves them to kube-proxy (see node_kube_nat)"


@pytest.fixture
def stack() -> Iterator[ExitStack]:
    with ExitStack() as cleanup:
        yield cleanup


def writers(site: Site, *options: str) -> list[tuple[str, str, bool]]:
    """Review, and return host, change and whether kube-proxy runs. These entries must stand first in each format."""
    run = site.review(*options).ok()
    path = site.folder / site.plan
    entries = json.loads(path.read_text())["entries"]
    own = [entry for entry in entries if entry["kind"] == "writer of Services"]
    assert entries[:len(own)] == own
    for text in (run.flat, path.with_suffix(".md").read_text(), path.with_suffix(".html").read_text()):
        assert all(entry["change"] in text.replace("`", "").replace("\\", "") for entry in own)
    return [(host, entry["change"], "no kube-proxy runs" not in entry["effects"][0]["text"])
            for entry in own for host in entry["hosts"]]


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("way", ["role", "apply"])
def test_both_directions(stack: ExitStack, tmp_path: Path, way: str) -> None:
    site = QuickSite(stack, tmp_path, way)
    stack.enter_context(running("kube-proxy", site.fleet.nodes["node1"], tmp_path))
    site.set(**CALICO, node_kube_nat=False)
    assert writers(site) == [("node1", LEFT, True), ("node2", LEFT, False)]
    site.write().ok()
    site.set(**CALICO, node_kube_nat=True)
    # Without kube-proxy, node2 has kept the stored Services.
    assert writers(site) == [("node1", TAKEN, True)]


def test_the_rules_of_a_kube_proxy_that_is_down_are_taken_over(stack: ExitStack, tmp_path: Path) -> None:
    site = QuickSite(stack, tmp_path, "role")
    for name in ("node1", "node2"):
        saves = site.fleet.nodes[name].saves()
        site.fleet.nodes[name] = stack.enter_context(node())
        if name == "node1":
            site.fleet.nodes[name].load("ipv4", saves["ipv4"])
        shutil.rmtree(site.fleet.state_dir(name))
    site.set()
    site.export(pod=6)
    # node2 is a new node.
    assert writers(site) == [("node1", TAKEN, False)]


def test_tags_change_no_writer(stack: ExitStack, tmp_path: Path) -> None:
    site = QuickSite(stack, tmp_path, "role")
    site.set(**CALICO)
    assert not writers(site, "--skip-tags=kube_nat")


def test_a_review_beside_kube_proxy_in_another_mode_refuses_no_loss(tmp_path: Path, stack: ExitStack) -> None:
    site = QuickSite(stack, tmp_path, "role")
    pages = {"/configz": '{"kubeproxy.config.k8s.io": {}}', "/proxyMode": "nftables", "/metrics": ""}
    stack.enter_context(kube_proxy(site.fleet.nodes["node1"], tmp_path, pages))
    site.set(**CALICO, node_kube_nat=True, kube_nat_mode="iptables", node_refuse=["losses"])
    text = site.review().ok().flat
    assert "kube-proxy runs in nftables mode" in text and "To write exactly this" not in text
    assert site.fleet.read(site.plan)["verdict"]["result"] == "unknown"
    assert site.is_refused("kube-proxy runs in nftables mode", "--limit=node1")
