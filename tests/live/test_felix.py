# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the real Felix in a network namespace, with a small API server.

Audits without any option report no difference, also after changes of the cluster and of the node. The modules take over
the rules, and Felix continues with them.
"""

from __future__ import annotations

import json
import random
import time
from collections.abc import Iterator
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from live.binaries import FELIX, given_binaries
from live.calico_changes import calico_node, calico_object, random_calico_change
from live.changes import NODE
from live.felix import felix
from support.drivers.calico import everything, run
from support.fakes.cluster_api import ClusterApi, cluster_api
from support.harness.node import Node, node

_CHANGES = 50
_SECONDS = 60
_VERSIONS = list(given_binaries(FELIX))

pytestmark = pytest.mark.skipif(
    not _VERSIONS, reason=f"no Felix binary: set NODENET_BINARIES to a directory with VERSION/{FELIX}")


class Cluster(NamedTuple):
    """A cluster with Calico, and one of its nodes."""

    version: str
    node: Node
    folder: Path
    api: ClusterApi

    def felix(self) -> AbstractContextManager[None]:
        """Run Felix on the node."""
        return felix(self.node, self.version, self.folder, NODE)

    def run(self, **arguments: Any) -> dict[str, Any]:
        """Run the modules with the current objects. Return their differences by module."""
        path = self.folder / "cluster.json"
        path.write_text(json.dumps({"kind": "List", "items": list(self.api.objects.values())}))
        return run(self.node, cluster=str(path), remote_src=True, **arguments)

    def audit(self) -> dict[str, Any]:
        """Run the modules in check mode without any option, until they report no difference, at most for a minute."""
        end = time.monotonic() + _SECONDS
        while (found := self.run(check=True)) and time.monotonic() < end:
            time.sleep(0.2)
        return found


@pytest.fixture(params=[(version, backend) for version in _VERSIONS or ["none"] for backend in ("nft", "legacy")],
                ids="-".join)
def cluster(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Cluster]:
    """A cluster whose node has one interface and no rules."""
    version, backend = request.param
    with node(backend) as one:
        one.add_interface("eth0", ["192.0.2.11/24", "2001:db8::11/64"])
        with cluster_api(one, tmp_path / "pki") as api:
            api.put(
                calico_node(NODE, 11), calico_object("IPPool", "pool-0", cidr="10.244.0.0/16", natOutgoing=True),
                calico_object("FelixConfiguration", "default", floatingIPs="Enabled",
                              natOutgoingExclusions="IPPoolsAndHostIPs"),
                calico_object("ClusterInformation", "default", calicoVersion=f"v{version}", datastoreReady=True,
                              clusterGUID="0" * 32))
            yield Cluster(version, one, tmp_path, api)


def test_audits_beside_felix_find_no_difference(cluster: Cluster) -> None:
    pick = random.Random(cluster.node.backend)
    with cluster.felix():
        assert cluster.audit() == {}
        for _change in range(_CHANGES):
            random_calico_change(pick, cluster.api, cluster.node)
            assert cluster.audit() == {}


def test_take_over_and_give_back(cluster: Cluster) -> None:
    pick = random.Random(cluster.node.backend)
    for _change in range(_CHANGES):
        random_calico_change(pick, cluster.api, cluster.node)
    # An address is used only after duplicate address detection, which must not end after Felix has.
    end = time.monotonic() + _SECONDS
    while "tentative" in (addresses := cluster.node.ip("address")):
        assert time.monotonic() < end, addresses
        time.sleep(0.1)
    with cluster.felix():
        assert cluster.audit() == {}
    before = everything(cluster.node)
    assert cluster.run(node_name=NODE) == {}
    assert everything(cluster.node) == before

    # Now the rules are ours: a change of the cluster is a change of the rules.
    cluster.api.put(calico_object("IPPool", "new", cidr="10.99.0.0/16", natOutgoing=True))
    assert cluster.run(node_name=NODE).keys() == {"calico_masq"}
    ours = everything(cluster.node)
    with cluster.felix():
        assert cluster.audit() == {}
        assert everything(cluster.node) == ours
