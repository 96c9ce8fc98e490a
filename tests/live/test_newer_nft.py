# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The real kube-proxy with nft 1.0.6, which its image has, on a node with the nft of Debian 13."""

from __future__ import annotations

import json
from contextlib import contextmanager

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, nftables_readiness
from live.binaries import KUBERNETES
from live.kube_proxy import Proxy, start_kube_proxy
from support.drivers.calico import MASQ, MODULES, changed
from support.fakes.cluster_api import cluster_api
from support.harness.debian_tools import (
    NEWER,
    OF_IMAGE,
    as_earlier_release,
    crashes_old_nft,
    environment,
    ruleset,
    tool,
)
from support.harness.node import node
from support.harness.waiting import wait_until
from support.samples.builders import endpoint_slice, kubernetes_node, service

ITEMS = [kubernetes_node("node1", None, [{"type": "InternalIP", "address": "192.0.2.11"}]), service(),
         endpoint_slice("10.244.1.5", "10.244.1.6")]
LATER_ITEMS = [*ITEMS, service("new", clusterIP="10.96.0.99")]


@pytest.fixture
def host():
    with node() as created:
        created.add_interface("eth0", ["192.0.2.11/24"])
        yield created


@pytest.fixture
def api(host, tmp_path):
    with cluster_api(host, tmp_path / "pki") as server:
        server.replace(ITEMS)
        yield server


@pytest.fixture
def options(tmp_path):
    (tmp_path / "cluster.json").write_text(json.dumps({"kind": "List", "items": ITEMS}))
    return {"cluster": str(tmp_path / "cluster.json"), "node_name": "node1", "environment": environment(NEWER)}


@pytest.fixture
def proxy(host, api, tmp_path, monkeypatch):
    """Return a context manager that runs kube-proxy with the nft of a release."""
    @contextmanager
    def start(release=OF_IMAGE):
        monkeypatch.setenv("PATH", environment(release)["PATH"])
        with start_kube_proxy(host, Proxy(KUBERNETES, "nftables"), tmp_path, "node1"):
            yield

    return start


def writes(host, tmp_path, address):
    """Return whether kube-proxy writes an address, or else its nft crashes."""
    wait_until(lambda: "segmentation fault" in (tmp_path / "log").read_text() or address in ruleset(host),
               "it has synced")
    return address in ruleset(host)


@pytest.mark.parametrize(("content", "crashes"), [
    ("set s { type ipv4_addr; }", True), ("map s { type ipv4_addr . mark : verdict; }", True),
    ("chain c { numgen random mod 2 vmap { 0 : accept, 1 : drop }; }", True),
    ("set s { typeof ip saddr; }", False), ("set s { type ipv4_addr . mark; }", False)])
def test_the_report_agrees_with_kube_proxy(host, options, proxy, tmp_path, content, crashes):
    host.exec(tool(NEWER, "nft"), f"table inet other {{ {content}; }}")
    assert ("nft_crash" in host.module(module=nftables_readiness, **options)["counts"]) == crashes
    with proxy():
        assert writes(host, tmp_path, "10.96.0.10") != crashes


def test_kube_proxy_keeps_working_beside_the_rules_of_calico(host, api, proxy, tmp_path):
    with proxy():
        assert writes(host, tmp_path, "10.96.0.10")
        for module, arguments in MODULES.items():
            assert changed(host, module=module, dataplane="nftables", environment=environment(NEWER), **arguments)
        api.replace(LATER_ITEMS)
        assert writes(host, tmp_path, "10.96.0.99")


@pytest.mark.parametrize("is_upgraded", [False, True])
def test_kube_proxy_takes_over(host, api, options, proxy, tmp_path, is_upgraded):
    tasks = [{"mode": "nftables", **options},
             {"module": calico_masq, "dataplane": "nftables", "environment": environment(NEWER), **MASQ}]
    assert all(changed(host, **task) for task in tasks)
    if is_upgraded:
        as_earlier_release(host)
        assert "nft_crash" in host.module(module=nftables_readiness, **options)["counts"]
        assert all(changed(host, **task) for task in tasks)
    assert "nft_crash" not in host.module(module=nftables_readiness, **options)["counts"]
    api.replace(LATER_ITEMS)
    with proxy():
        assert writes(host, tmp_path, "10.96.0.99")


def test_maps_of_an_earlier_release_in_the_table_of_kube_proxy_are_repaired(host, options, proxy, tmp_path):
    with proxy():
        assert writes(host, tmp_path, "10.244.1.6")
    chain = next(word for word in ruleset(host).split() if word.startswith("service-") and "/web/" in word)
    listing = host.exec(tool(NEWER, "nft"), "list", "chain", "ip", "kube-proxy", chain)
    host.exec(tool(NEWER, "nft"), "-f", "-", text=f"flush chain ip kube-proxy {chain}\n{listing}")
    assert crashes_old_nft(host)
    assert changed(host, **options)
    assert not crashes_old_nft(host)


def test_the_sets_of_a_kube_proxy_with_a_newer_nft_stay(host, options, proxy, tmp_path):
    with proxy(NEWER):
        assert writes(host, tmp_path, "10.244.1.6") and crashes_old_nft(host)
        for takeover in (False, True):
            result = host.module(check=True, takeover=takeover, **options)
            assert not result["changed"] and "1.0.6" not in str(result["warnings"]), result
    result = host.module(check=True, **options)
    assert not result["changed"] and "Unless kube-proxy has created them" in str(result["warnings"])
    assert changed(host, takeover=True, **options)
    assert not crashes_old_nft(host)
