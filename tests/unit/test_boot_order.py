# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The unit of the ingress filter waits for no unit that waits for the network."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.system.boot_order import units_before_filter

#: Each is a unit, and one that comes after it.
USUAL = [("nftables.service", "network-pre.target"), ("local-fs.target", "ufw.service"),
         ("local-fs.target", "sysinit.target"), ("sysinit.target", "firewalld.service"),
         ("network-pre.target", "networkd.service"), ("networkd.service", "network-online.target")]


def earlier_units(order):
    def show(names, _properties):
        return [{"Names": [name], "FragmentPath": [] if name == "pod.mount" else [f"/lib/{name}"],
                 "Before": [second for first, second in order if first == name],
                 "After": [first for first, second in order if second == name]} for name in names]

    return {*units_before_filter(show)}


@pytest.mark.parametrize(("order", "left_out"), [
    ([("network-online.target", "nftables.service")], {"nftables.service"}),
    ([("networkd.service", "cloud-init.service"), ("cloud-init.service", "sysinit.target")], {"firewalld.service"}),
    ([("network-online.target", "var.mount"), ("var.mount", "remote-fs.target")], set()),
    ([("network-online.target", "pod.mount"), ("pod.mount", "local-fs.target")], set()),
    ([("network-online.target", "var.mount"), ("var.mount", "local-fs.target")],
     {"local-fs.target", "ufw.service", "firewalld.service"})])
def test_a_unit_after_the_network_is_left_out(order, left_out):
    assert {"local-fs.target", "nftables.service", "ufw.service", "firewalld.service"} <= earlier_units(USUAL)
    assert earlier_units(USUAL) - earlier_units([*USUAL, *order]) == left_out
