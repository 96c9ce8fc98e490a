# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The service reads each pod only once, and still notices the end of each."""

from __future__ import annotations

from contextlib import closing

from ansible_collections.metal.nodenet.plugins.modules import egress_nat
from support.fakes.kubelet import Kubelet, shown_name
from support.harness.agent import Agent
from support.harness.node import node
from support.harness.waiting import wait_until


def test_the_entry_of_a_pod_without_a_link_on_the_node_ends_with_it(tmp_path):
    with node() as host, closing(Kubelet(host)) as kubelet:
        host.add_interface("eth0", ["192.0.2.11/24"])
        kubelet.start("billing/first", "10.244.1.10")
        agent = Agent(host, tmp_path)
        agent.install()
        result = host.module(module=egress_nat, entries=[{"from": "billing/*", "address": "keep"}],
                             pod_networks=["10.244.0.0/16"], **agent.options)
        assert host.pod_followers(), result

        def has_rule():
            return "10.244.1.30" in host.exec("nft", "list", "ruleset")

        with node() as pod:
            host.ip("link", "add", "link", "eth0", "name", "eth0", "netns", pod.name, "up", "type", "macvlan")
            pod.ip("address", "add", "10.244.1.30/24", "dev", "eth0")
            with shown_name(pod, "billing/job", ["10.244.1.30"]):
                wait_until(has_rule, "the pod has its rule", 20)
                pod.ip("link", "del", "eth0")
        wait_until(lambda: not has_rule(), "the rule has ended", 20)
        assert "10.244.1.10" in host.exec("nft", "list", "ruleset")
