# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The service reads each pod only once, and still notices the end of each."""

from __future__ import annotations

import re
from contextlib import closing

import pytest
from ansible_collections.metal.nodenet.plugins.modules import egress_nat
from support.fakes.kubelet import Kubelet, shown_name
from support.harness.agent import Agent
from support.harness.node import node
from support.harness.waiting import wait_until


@pytest.fixture
def kubelet(tmp_path):
    """That of a node with one pod, and with the service."""
    with node() as host, closing(Kubelet(host)) as created:
        host.add_interface("eth0", ["192.0.2.11/24"])
        created.start("billing/first", "10.244.1.10")
        agent = Agent(host, tmp_path)
        agent.install()
        result = host.module(module=egress_nat, entries=[{"from": "billing/*", "address": "keep"}],
                             pod_networks=["10.244.0.0/16"], **agent.options)
        assert host.pod_followers(), result
        yield created


def wait_for_sources(host, *addresses):
    wait_until(lambda: set(re.findall(r"10\.244\.1\.\d+", host.exec("nft", "list", "ruleset"))) == set(addresses),
               f"the entry has {addresses}", 20)


def test_the_entry_of_a_pod_without_a_link_on_the_node_ends_with_it(kubelet):
    with node() as pod:
        kubelet.host.ip("link", "add", "link", "eth0", "name", "eth0", "netns", pod.name, "up", "type", "macvlan")
        pod.ip("address", "add", "10.244.1.30/24", "dev", "eth0")
        with shown_name(pod, "billing/job", ["10.244.1.30"]):
            wait_for_sources(kubelet.host, "10.244.1.10", "10.244.1.30")
            pod.ip("link", "del", "eth0")
    wait_for_sources(kubelet.host, "10.244.1.10")


def test_the_entry_of_a_pod_ends_with_its_name_although_its_link_stays(kubelet):
    with shown_name(kubelet.start("billing/job", "10.244.1.30", shown=False), "billing/job", ["10.244.1.30"]):
        wait_for_sources(kubelet.host, "10.244.1.10", "10.244.1.30")
    wait_for_sources(kubelet.host, "10.244.1.10")
