# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""With ``node_kube_nat: false``, the role and apply depend only on what Calico's rules read."""

from __future__ import annotations

from typing import Any

import pytest
from support.fakes.programs import running
from support.networks.reviewed_site import HOSTS

pytestmark = pytest.mark.slow
KEPT: dict[str, Any] = {"node_kube_nat": False, "node_calico_nat": True, "calico_nat_floating_ip_mappings": [],
                        "calico_nat_masq_pools": [{"cidr": "10.244.0.0/16", "masquerade": True}],
                        "calico_nat_service_loop_block_cidrs": []}


def test_a_pin_and_the_next_run_pass_over_other_objects(make_site, stack, tmp_path):
    site = make_site("apply")
    site.set(**KEPT, nodenet_cluster_file="cluster.json")
    stack.enter_context(running("kube-proxy", site.fleet.nodes["node1"], tmp_path))
    assert "stored Services: forgotten" in site.review().ok().flat
    site.export(pod=6, without=["shop/cart", "shop/web"])
    site.fleet.nodes["node1"].iptables("-t", "nat", "-A", "POSTROUTING", "-s", "10.88.0.7", "-j", "MASQUERADE")
    assert "forgets the Services" in site.write(nodenet_plan=site.plan).ok().flat
    assert site.hosts_with("cali-nat-outgoing") == list(HOSTS)
    stored = [host for host in HOSTS if (site.fleet.state_dir(host) / "applied/kube_nat_chains.json").exists()]
    assert stored == ["node2"]
    site.export(pod=7)
    assert not site.write().ok().changed()
