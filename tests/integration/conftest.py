# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Fixtures for tests with a real kernel."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack
from functools import partial
from pathlib import Path

import pytest
from support.fakes.shims import Shims
from support.generators.random_rules import INTERFACES
from support.harness.agent import Agent
from support.harness.node import Node, node
from support.networks.tunnel_cluster import TunnelCluster
from support.packets.kernel_trace import Tracer


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Run a test on the nft backend, and also on the legacy backend if it has the marker ``both_backends``."""
    backends = ["nft", "legacy"] if metafunc.definition.get_closest_marker("both_backends") else ["nft"]
    chosen_by_test = [name for marker in metafunc.definition.iter_markers("parametrize") for name in marker.args[0]]
    for fixture, values in (("kube_node", backends), ("proxy_node", [*backends, "nftables mode"])):
        if fixture in metafunc.fixturenames and fixture not in chosen_by_test:
            metafunc.parametrize(fixture, values, indirect=True)


@pytest.fixture
def kube_node(request: pytest.FixtureRequest) -> Iterator[Node]:
    """A node with one interface and no rules."""
    with node(request.param) as one:
        one.add_interface("eth0", ["192.0.2.11/24", "2001:db8::11/64"])
        yield one


@pytest.fixture
def proxy_node(request: pytest.FixtureRequest) -> Iterator[Node]:
    """The same, and once for nftables mode of kube-proxy."""
    mode = "nftables" if request.param == "nftables mode" else "iptables"
    with node("nft" if mode == "nftables" else request.param, mode) as one:
        one.add_interface("eth0", ["192.0.2.11/24", "2001:db8::11/64"])
        yield one


@pytest.fixture
def nft_node() -> Iterator[Node]:
    """The same, always with the nft backend."""
    with node("nft") as one:
        one.add_interface("eth0", ["192.0.2.11/24", "2001:db8::11/64"])
        yield one


@pytest.fixture
def routing(request):
    """Let the nodes of a test forward packets to a default gateway."""
    for one in map(request.getfixturevalue, {"kube_node", "nft_node"}.intersection(request.fixturenames)):
        one.ip("route", "add", "default", "via", "192.0.2.1")
        one.exec("sysctl", "-w", "net.ipv4.ip_forward=1", "net.ipv4.conf.all.rp_filter=0")


@pytest.fixture
def tracer() -> Iterator[Tracer]:
    """A node with the interfaces of ``INTERFACES``, connected to a network."""
    with node() as one, node() as network:
        for name, addresses in INTERFACES.items():
            one.add_interface(name, addresses)
        tracer = Tracer(one, list(INTERFACES), "eth1", network)
        yield tracer
        tracer.close()


@pytest.fixture
def shims(tmp_path: Path) -> Shims:
    """Scripts that replace iptables tools."""
    return Shims(tmp_path / "shims")


@pytest.fixture
def agent(kube_node: Node, tmp_path: Path) -> Iterator[Agent]:
    """The state directory and the node agent of a test node."""
    yield from _agent(kube_node, tmp_path)


@pytest.fixture
def nft_agent(nft_node: Node, tmp_path: Path) -> Iterator[Agent]:
    """The same, always with the nft backend."""
    yield from _agent(nft_node, tmp_path)


def _agent(one_node: Node, folder: Path) -> Iterator[Agent]:
    one = Agent(one_node, folder)
    yield one
    one.kill_timer()


@pytest.fixture
def start_cluster(tmp_path):
    """A function that creates a ``TunnelCluster``."""
    with ExitStack() as stack:
        yield partial(TunnelCluster, stack, tmp_path)
