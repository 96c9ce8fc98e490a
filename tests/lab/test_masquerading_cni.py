# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The recipe for a NAT address on nodes with systemd, a real kube-proxy and a CNI that masquerades by itself.

The address that a server outside sees decides each step. node1 has the backend nft, and node2 has legacy.
"""

from __future__ import annotations

import pytest
from lab.cni import LabCni
from lab.network import OUTSIDE, node_address
from lab.objects import SERVER_PORT
from lab.pages import follow_blocks, section_of
from lab.readme_site import AGENT, EXPORT, REVIEW, UNDO, ReadmeSite
from support.harness.manual_page import blocks_of
from support.harness.waiting import wait_until
from support.packets.traffic import Reply, run_server

_NUMBERS = (1, 2)
_NAT_ADDRESSES = ["192.0.2.21", "192.0.2.22"]
_NODE_ADDRESSES = list(map(node_address, _NUMBERS))
_NIGHTLY = f"{EXPORT}; {REVIEW.removesuffix(' --check')}"
_AUDIT = f"{EXPORT}; {UNDO.replace('rollback', 'verify')}"
_HOST_PORT = 8443


def _sources(cni: LabCni, kind: str = "pod") -> list[str | None]:
    return [cni.source_seen(f"{kind}{number}") for number in _NUMBERS]


def _follow_the_recipe(site: ReadmeSite) -> None:
    for number, address in zip(_NUMBERS, _NAT_ADDRESSES, strict=True):
        site.cleanup.callback(site.network[f"node{number}"].status, "ip", "address", "delete", f"{address}/24",
                              "dev", "eth0")
    follow_blocks(site, blocks_of(section_of("guide/recipes.md", "Give a group its own NAT address")))
    site.review_and_write()


@pytest.mark.parametrize("name", ["flannel", "bridge"])
def test_servers_see_the_nat_address_whichever_program_has_started_first(site: ReadmeSite, name: str) -> None:
    cni = LabCni(site, dict.fromkeys(_NUMBERS, name), site.cleanup)
    for number in _NUMBERS:
        site.proxies[f"node{number}"].start()
    assert _sources(cni) == _NODE_ADDRESSES
    site.add_calico()
    site.set(node_kube_nat=False)
    site.set_up()
    _follow_the_recipe(site)
    assert _sources(cni) == _NAT_ADDRESSES

    # What the node's other programs do every day
    cni.restart()
    for number in _NUMBERS:
        site.proxies[f"node{number}"].start()
        cni.add_pod(f"new{number}", number, 77, {_HOST_PORT: SERVER_PORT})
    assert _sources(cni) == _sources(cni, "new") == _NAT_ADDRESSES
    assert "without effect" not in site.type(_AUDIT).ok().flat
    rules = [site.network[f"node{number}"].save("ipv4") for number in _NUMBERS]
    site.type(_NIGHTLY).ok()
    assert [site.network[f"node{number}"].save("ipv4") for number in _NUMBERS] == rules
    for number, address in zip(_NUMBERS, _NODE_ADDRESSES, strict=True):
        with run_server(site.network[f"new{number}"], "new", SERVER_PORT):
            assert site.reply("client", address, _HOST_PORT) == Reply("new", OUTSIDE)
            assert site.reply(f"new{number}", address, _HOST_PORT) == Reply("new", f"10.244.{number}.1")
        assert site.reply("client", address, 30083 - number) == Reply(f"server{3 - number}", address)
        cni.remove_pod(f"new{number}")

    # At boot, node1 restores its rules before the CNI starts. After a flush, the CNI of node2 is first.
    site.boot(1)
    wait_until(lambda: _NAT_ADDRESSES[0] in site.rules("node1"), "node1 has restored its rules")
    site.on_console("node2", "systemctl stop 'nodenet*.timer'")
    site.flush(2)
    for number in _NUMBERS:
        site.proxies[f"node{number}"].start()
        cni.restart(number)
        cni.recreate_pods(number)
    assert cni.source_seen("pod2") == node_address(2)
    site.on_console("node2", f"{AGENT} heal")
    assert _sources(cni) == _NAT_ADDRESSES
    site.type(_NIGHTLY).ok()
    assert _sources(cni) == _NAT_ADDRESSES
