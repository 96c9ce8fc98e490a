# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The description of a change window never has the secrets of probes."""

from __future__ import annotations

from typing import Any

import pytest
from ansible.template import Templar
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.window_settings import resolve_settings
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.window import (
    describe_protections,
    describe_window,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import Variables


def probe_lines(probes_by_host: dict[str, list[Any]]) -> list[str]:
    by_host = {}
    for host, probes in probes_by_host.items():
        values = {"inventory_hostname": host, "nodenet_probes": probes}
        settings = resolve_settings(Variables(values, Templar(None, values)), lambda: None, has_plan=False)
        by_host[host] = describe_protections(settings)
    return describe_window({}, by_host)["Probes"]


@pytest.mark.parametrize(("probe", "line"), [
    ({"url": "http://user:SECRET@shop.example/health?token=SECRET#SECRET"}, "p: HTTP to shop.example, from the node"),
    ({"url": "http://SECRET:12/34@shop.example/"}, "p: a URL, from the node"),
    ({"url": "http://user:SECRET/"}, "p: a URL, from the node"),
    ({"url": "user:SECRET@shop.example"}, "p: a URL, from the node"),
    ({"command": "mysql -pSECRET"}, "p: the command mysql, from the node"),
    ({"command": ["TOKEN=SECRET", "true"]}, "p: a command, from the node"),
    ({"tcp": {"host": "10.96.0.1", "port": 443}}, "p: TCP to 10.96.0.1 port 443, from the node"),
    ({"uri": "http://user:SECRET@shop.example/"}, "unknown, because a variable is invalid or undefined in this run"),
])
def test_a_probe_is_shown_without_secrets(probe: dict[str, Any], line: str) -> None:
    assert probe_lines({"node1": [{"name": "p", **probe}]}) == [line]


def test_probes_that_differ_on_each_of_many_hosts_are_cut() -> None:
    lines = probe_lines({f"node{number}": [{"name": f"p{number}", "command": ["true"]}] for number in range(100)})
    assert (len(lines), lines[-1]) == (13, "and 88 more")
