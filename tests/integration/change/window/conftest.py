# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Fleets for the tests of change windows. A second host doubles the cost of a test."""

from contextlib import ExitStack

import pytest
from support.harness.fleet import cluster
from support.harness.node import node
from support.networks.reviewed_site import HOSTS, Site
from support.networks.small_fleet import SmallFleet


@pytest.fixture
def stack():
    with ExitStack() as contexts:
        yield contexts


@pytest.fixture
def make_site(stack, tmp_path):
    """A function that creates dual-stack nodes with rules."""
    return lambda way, hosts=2: Site(stack, tmp_path, way, HOSTS[:hosts], SmallFleet)


@pytest.fixture
def make_fleet(stack, tmp_path):
    """A function that creates nodes without rules, and a cluster with one Service."""
    def make(hosts, **variables):
        fleet = SmallFleet(tmp_path, {f"node{number + 1}": stack.enter_context(node()) for number in range(hosts)}, **{
            "nodenet_cluster_file": "cluster.json", "node_name": "{{ inventory_hostname }}", "node_families": ["ipv4"],
            "node_prerequisites": False, "persistence_units": "never", **variables})
        fleet.write("cluster.json", cluster(["10.244.1.5"]))
        return fleet

    return make
