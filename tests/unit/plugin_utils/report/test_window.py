# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The description of a change window never has the secrets of probes."""

from __future__ import annotations

from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.window import describe_window

DEFAULTS = {"strict": False, "batches": 1, "guard": True, "guard_timeout": 120, "probes": [], "probe_tasks": ""}
WINDOW = {"inventory": [], "hosts": "all", "limit": "", "refusals": [],
          "settings": {name: {"variable": name, "default": default} for name, default in DEFAULTS.items()}}


@pytest.mark.parametrize(("probe", "line"), [
    ({"url": "http://user:SECRET@shop.example/health?token=SECRET#SECRET"}, "p: HTTP to shop.example, from the node"),
    ({"url": "http://SECRET:12/34@shop.example/"}, "p: a URL, from the node"),
    ({"url": "user:SECRET@shop.example"}, "p: a URL, from the node"),
    ({"command": "mysql -pSECRET"}, "p: the command mysql, from the node"),
    ({"command": ["TOKEN=SECRET", "true"]}, "p: a command, from the node"),
    ({"tcp": {"host": "10.96.0.1", "port": 443}}, "p: TCP to 10.96.0.1 port 443, from the node"),
    ({"uri": "http://user:SECRET@shop.example/"}, "unknown, because a variable is invalid or undefined in this run"),
])
def test_a_probe_is_shown_without_secrets(probe: dict[str, Any], line: str) -> None:
    variables = {"probes": [{"name": "p", **probe}]}
    assert describe_window(WINDOW, ["node1"], lambda _host: variables.get)["Probes"] == [line]


def test_probes_that_differ_on_each_of_many_hosts_are_cut() -> None:
    lines = describe_window(WINDOW, [f"node{number}" for number in range(100)],
                            lambda host: {"probes": [{"name": host, "command": ["true"]}]}.get)["Probes"]
    assert (len(lines), lines[-1]) == (13, "and 88 more")
