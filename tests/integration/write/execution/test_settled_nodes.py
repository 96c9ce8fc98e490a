# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The addresses of a test node change only if a test changes them."""

from __future__ import annotations

import pytest
from support.harness.node import node


@pytest.mark.parametrize(("mode", "link_local"), [(0, 2), (1, 0)])
def test_a_new_interface_has_all_its_addresses(mode, link_local):
    with node() as host:
        host.exec("sysctl", "-qw", f"net.ipv6.conf.default.addr_gen_mode={mode}")
        host.add_interface("eth0", ["2001:db8::11/64"])
        routes = host.ip("-6", "route", "show", "table", "local")
    assert (routes.count("local 2001:db8::11 "), routes.count("local fe80:")) == (1, link_local)
