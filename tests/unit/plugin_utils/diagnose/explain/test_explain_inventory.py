# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which variables tell ``explain`` that an address is a floating IP."""

from __future__ import annotations

from typing import Any

import pytest
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.entry_lists import SEPARATOR
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import Variables
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.inventory import (
    inventory_mappings,
)

MAPPINGS = "calico_nat_floating_ip_mappings"
NAMED = {MAPPINGS: [{"external": "2001:db8::10", "endpoint": "mail/smtp-0"}]}


def _read(values: dict[str, Any], notes: list[str]) -> list[tuple[str, str]]:
    variables = Variables(values, Templar(DataLoader(), variables=values))
    return [(mapping.internal, mapping.pod_name)
            for mapping in inventory_mappings("2001:db8::10", [("node1", variables)], notes)]


@pytest.mark.parametrize(("values", "expected"), [
    ({}, []),
    (NAMED, [("", "mail/smtp-0")]),
    ({MAPPINGS: [{"external": "2001:DB8:0::10", "internal": "fd00:0::5"},
                 {"external": "2001:db8::11", "internal": "fd00::6"}]}, [("fd00::5", "")]),
    ({f"{MAPPINGS}{SEPARATOR}mail": NAMED[MAPPINGS]}, [("", "mail/smtp-0")]),
    ({**NAMED, "node_calico_nat": False}, []),
    ({**NAMED, "calico_nat_floating_ip": False}, []),
    ({**NAMED, "calico_nat_floating_ip_enabled": "false"}, []),
    ({**NAMED, "node_state": "absent"}, []),
])
def test_the_mappings_of_a_host(values: dict[str, Any], expected: list[tuple[str, str]]) -> None:
    notes: list[str] = []
    assert (_read(values, notes), notes) == (expected, [])


def test_an_invalid_mapping_only_gets_a_note() -> None:
    notes: list[str] = []
    assert _read({MAPPINGS: [{"external": "mail", "internal": "fd00::5"}]}, notes) == []
    [note] = notes
    assert note.startswith("The floating IPs in the variables of node1 could not be read")
