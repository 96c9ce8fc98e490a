# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A reviewed plan is applied while endpoints keep changing."""

from __future__ import annotations

import json

import pytest
from lab.objects import SERVERS
from support.harness.waiting import wait_until

pytestmark = pytest.mark.spoils_lab

WINDOW = {"nodenet_plan": ".nodenet/plan.json", "nodenet_current_endpoints": True, "kube_nat_masquerade_all": True,
          "kube_nat_mode": "{{ 'nftables' if inventory_hostname == 'node3' else 'iptables' }}",
          "node_prerequisites": False, "nodenet_serial": [1, 2], "node_kube_nat": True}


def set_port(lab, port):
    lab.kubectl("patch", "service", "web3", "--type=json", "-p",
                json.dumps([{"op": "replace", "path": "/spec/ports/0/port", "value": port}]))


def test_apply_uses_current_endpoints_and_refuses_other_changes(lab):
    with lab.churn(10) as churn:
        lab.proxies["node1"].stop()
        lab.playbook("plan", **WINDOW).ok()
        groups = json.loads((lab.home / ".nodenet/plan.json").read_text())["groups"]
        assert [group["nodes"] for group in groups] == ["node[1-2]", "node3"]
        # Until the change window, kube-proxy keeps changing the rules of two nodes.
        planned = churn.changes
        wait_until(lambda: churn.changes >= planned + 100, "100 endpoints have changed")
        for name in ("node2", "node3"):
            lab.proxies[name].stop()
        lab.set_endpoints("web1", SERVERS[1])

        set_port(lab, 81)
        lab.playbook("apply", **WINDOW).failed("Service default/web3: spec.ports[0].port was 80, is 81")
        set_port(lab, 80)
        lab.playbook("apply", **{**WINDOW, "kube_nat_masquerade_all": False}).failed(
            "option masquerade_all was true, is false", "3 nodes: 3 refused")
        for pod in ("pod1", "pod2", "pod3"):
            lab.wait_for_reply("server1", pod, "10.96.0.81", 80)

        assert "\n3 nodes: 3 changed\n" in lab.playbook("apply", **WINDOW).ok().stdout
        for pod in ("pod1", "pod2", "pod3"):
            lab.wait_for_reply("server2", pod, "10.96.0.81", 80)
