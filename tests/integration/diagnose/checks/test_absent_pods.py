# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Without the namespaces of the pods, as in an archive, only host routes show that a pod is gone."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.local_pods import absent_pods
from support.drivers.network_audits import captured, states_of
from support.harness.node import node
from support.networks.wired_node import run_ip

POD = "10.244.1.10"
_CILIUM = ["route add 10.244.1.1 dev pods", "route add 10.244.1.0/24 via 10.244.1.1 dev pods"]


@pytest.mark.parametrize(("commands", "is_absent"), [
    (_CILIUM, False), (["addr add 10.244.1.1/24 dev pods"], False), ([], False),
    (["route add 10.244.1.11 dev pods"], True), (["route add blackhole 10.244.1.0/26"], True),
    (["route add blackhole 10.244.1.0/26", f"route add {POD} dev pods"], False)],
    ids=["Cilium", "one port", "no route", "other pod", "empty block", "own route"])
def test_a_pod_is_absent_only_if_it_would_have_a_route(commands, is_absent):
    with node() as host:
        run_ip(host, ["link add pods up type veth peer name other", "link set other up", *commands])
        state = states_of(captured({"node1": host}))["node1"]
    assert absent_pods(state, [POD], needs_all=True) == ([POD] if is_absent else [])
