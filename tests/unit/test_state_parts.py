# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Each small part of the node state reaches ``collect``, and a state knows which parts it lacks."""

from __future__ import annotations

import importlib
import pkgutil

from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.ipvs.names import (
    IPVS_SYSCTLS,
    STRICT_ARP_SYSCTLS,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.module import TCP_BE_LIBERAL
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import FlowError
from ansible_collections.metal.nodenet.plugins.module_utils.node_state import parts
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.all_parts import PARTS
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_capture import CapturedState, capture
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_files import SavedState
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.part import Part
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.parts.addresses import SAVED_ADDRESSES
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.parts.flows import UDP_FLOWS
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.parts.ipvs import VIRTUAL_SERVERS
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.parts.network import NETWORK
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.parts.sysctls import sysctl_part
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState


def test_collect_stores_each_part_and_each_sysctl_of_an_audit():
    defined = [value for file in pkgutil.iter_modules(parts.__path__)
               for value in vars(importlib.import_module(f"{parts.__name__}.{file.name}")).values()
               if isinstance(value, Part)]
    keys = [part.key for part in PARTS]
    assert NETWORK in defined
    assert {*(part.key for part in defined), TCP_BE_LIBERAL, *IPVS_SYSCTLS, *STRICT_ARP_SYSCTLS} <= set(keys)
    assert len(keys) == len(set(keys))


def test_saved_files_have_only_the_parts_that_were_saved(tmp_path):
    (tmp_path / "node.ip-addr").write_text("2: eth0: <UP>\n    inet 192.0.2.10/24\n")
    (tmp_path / "node.sysctl").write_text("net.ipv4.ip_forward = 0\n")
    node = SavedState(str(tmp_path / "node"))
    assert node.has(SAVED_ADDRESSES)
    assert node.link_addresses() == {"eth0": ["192.0.2.10"]}
    assert node.sysctl("net/ipv4/ip_forward") == "0"
    for part in (NETWORK, VIRTUAL_SERVERS, UDP_FLOWS["ipv4"], sysctl_part("net/ipv4/vs/conntrack")):
        assert not node.has(part)
        assert not node.read(part) or part is NETWORK


def test_flows_that_cannot_be_read_are_unknown_in_a_capture():
    class WithoutFlows(NodeState):
        def _load(self, part):
            if part is UDP_FLOWS["ipv4"]:
                raise FlowError("no permission")
            self.facts[part.key] = part.unknown

    node = CapturedState(capture(WithoutFlows()))
    assert (node.has(UDP_FLOWS["ipv4"]), node.has(UDP_FLOWS["ipv6"])) == (False, True)
