# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the real kube-proxy in a network namespace. An audit without any option reports no difference.

``make live`` runs this file. ``NODENET_LIVE_VERSIONS`` has the versions. With ``NODENET_RECORD``, the rules are saved
as recordings for the tests in ``tests/conformance``.
"""

from __future__ import annotations

import json
import os
import re
import time
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import FAMILIES
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.model import NFT_FAMILIES
from conformance.cases import Case, all_cases
from live.kube_proxy import NFTABLES, PROXIES, Proxy, configuration_of, kube_proxy
from support.fakes.cluster_api import cluster_api
from support.harness.node import Node, Result, node
from support.samples.gates import GATE_CASES, NODE

_CONVERGE_SECONDS = 30
_comment = re.compile(r"^#.*\n", re.MULTILINE)
_counter = re.compile(r"\[\d+:\d+\]")


def _audit(one: Node, objects: list[dict[str, Any]], node_name: str, folder: Path) -> Result:
    """Run the module without any option until it reports no difference, at most for ``_CONVERGE_SECONDS``."""
    path = folder / "cluster.json"
    path.write_text(json.dumps({"kind": "List", "items": objects}))
    deadline = time.monotonic() + _CONVERGE_SECONDS
    while True:
        result = one.module(check=True, cluster=str(path), remote_src=True, node_name=node_name, allow_empty=True)
        assert not result.get("failed"), result["msg"]
        if not result["changed"] or time.monotonic() > deadline:
            return result
        time.sleep(0.3)


def _record(one: Node, case: Case, proxy: Proxy, second: bool) -> None:
    """Save the rules in the format of the recordings, without comments and counters."""
    for family in FAMILIES:
        if proxy.mode == NFTABLES:
            path = case.nft_table(family, second, proxy.layout)
            text = one.exec("nft", "list", "table", NFT_FAMILIES[family], "kube-proxy")
        else:
            path = case.dump(proxy.layout, family, second)
            text = _counter.sub("[0:0]", _comment.sub("", one.exec(one.tool(family, "-save"))))
        path.write_text(text)


@pytest.mark.parametrize("proxy", PROXIES, ids="-".join)
@pytest.mark.parametrize("case", [pytest.param(case, id=case.name) for case in all_cases()])
def test_an_audit_beside_kube_proxy_finds_no_difference(case: Case, proxy: Proxy, tmp_path: Path) -> None:
    if proxy.layout == "1.24" and not case.config["localhost_nodeports"]:
        pytest.skip("kube-proxy 1.24 has no such option")
    with node() as one:
        for name, addresses in case.config["interfaces"].items():
            one.add_interface(name, addresses)
        with cluster_api(one, tmp_path / "pki") as api:
            api.replace(case.objects())
            with kube_proxy(one, proxy, tmp_path, case.config["node"], **configuration_of(case)):
                for second in (False, True) if case.second_versions else (False,):
                    api.replace(case.objects(second))
                    result = _audit(one, case.objects(second), case.config["node"], tmp_path)
                    if os.environ.get("NODENET_RECORD"):
                        _record(one, case, proxy, second)
                    print((tmp_path / "log").read_text())
                    assert result["diff"] == []
                    assert {found["source"] for found in result["detected"].values()} == {"running kube-proxy"}
                    assert result["detected"]["layout"]["value"] == proxy.layout
                    assert "not_compared" not in result


@pytest.mark.parametrize(("proxy", "gate"), [
    pytest.param(proxy, gate, id=f"{'-'.join(proxy)}-{gate}") for proxy in PROXIES for gate, case in GATE_CASES.items()
    if int(proxy.layout.partition(".")[2]) in case.defaults and gate != "MultiCIDRServiceAllocator"])
def test_a_feature_gate_against_its_default(proxy: Proxy, gate: str, tmp_path: Path) -> None:
    case = GATE_CASES[gate]
    gates, objects = {gate: not case.defaults[int(proxy.layout.partition(".")[2])]}, [NODE, *case.objects]
    with node() as one:
        one.add_interface("eth0", ["192.0.2.11/24"])
        with cluster_api(one, tmp_path / "pki") as api:
            api.replace(objects)
            with kube_proxy(one, proxy, tmp_path, "node1", featureGates=gates):
                result = _audit(one, objects, "node1", tmp_path)
    assert result["diff"] == []
    assert result["detected"]["feature_gates"] == {"value": gates, "source": "running kube-proxy"}
