# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The sysctl ``route_localnet`` is needed exactly where kube-proxy enables it."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.route_localnet import needs_route_localnet


@pytest.mark.parametrize(("layout", "addresses", "localhost", "expected"), [
    ("auto", [], True, True),
    ("auto", [], False, False),
    ("1.36", [], True, True),
    ("1.36", [], False, False),
    ("1.36", ["192.0.2.0/24"], True, False),
    ("1.36", ["192.0.2.0/24", "127.0.0.0/8"], True, True),
    ("1.36", ["127.0.0.1/32"], True, True),
    ("1.37", ["127.0.0.2/32"], True, True),
    ("1.38", ["127.0.0.2/32"], True, False),
    ("1.38", ["127.0.0.0/8"], True, True),
    ("1.36", ["0.0.0.0/0"], True, True),
    ("1.36", ["64.0.0.0/2"], True, True),
    ("1.36", ["2001:db8::/32"], True, True),
    ("1.36", ["primary"], True, False),
    ("1.30", ["192.0.2.0/24"], True, False),
    ("1.30", ["127.0.0.0/8"], False, False),
    ("1.24", ["192.0.2.0/24"], True, True),
    ("1.25", ["192.0.2.0/24"], True, True),
    ("1.24", ["192.0.2.0/24", "2001:db8::/32"], True, False),
    ("1.24", ["192.0.2.0/24", "::/0"], True, True),
])
def test_result(layout: str, addresses: list[str], localhost: bool, expected: bool) -> None:
    assert needs_route_localnet(layout, addresses, localhost) is expected


@pytest.mark.parametrize(("layout", "addresses", "value"), [
    ("1.23", [], "'1.23'"),
    ("1.36", ["192.0.2.1"], "192.0.2.1"),
])
def test_invalid_input_is_reported(layout: str, addresses: list[str], value: str) -> None:
    with pytest.raises(ValueError, match=value):
        needs_route_localnet(layout, addresses, True)
