# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A diff marks only the rules that change, although Felix's id of each later rule changes with them."""

from __future__ import annotations

import difflib
import re

import pytest
from ansible_collections.metal.nodenet.plugins.modules import floating_ip, service_loop_block
from support.harness.node import node

EXTERNAL = [f"203.0.113.{number}" for number in range(101, 113)] + [f"2001:db8::{number}" for number in range(101, 104)]


def mappings(addresses):
    return {"mappings": [{"external": address, "internal": address.replace("203.0.113", "10.244.1").replace(
        "2001:db8", "fd00:244")} for address in addresses]}


def marked_lines(result):
    return [line for entry in result["diff"] for line in difflib.unified_diff(
        entry["before"].splitlines(), entry["after"].splitlines(), n=0) if not re.match(r"--- |\+\+\+ |@@", line)]


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
@pytest.mark.parametrize(("module", "arguments", "rules_each"), [
    (floating_ip, mappings, 2), (service_loop_block, lambda addresses: {"cidrs": addresses}, 1)],
    ids=["floating_ip", "service_loop_block"])
def test_removing_one_entry_marks_only_its_rules(module, arguments, rules_each, dataplane):
    removed = [EXTERNAL[0], EXTERNAL[12]]
    kept = {**arguments([address for address in EXTERNAL if address not in removed]), "dataplane": dataplane}
    with node() as changed, node() as fresh:
        assert changed.module(module=module, dataplane=dataplane, **arguments(EXTERNAL))["changed"]
        result = changed.module(module=module, **kept)
        assert not result.get("failed"), result["msg"]
        lines = marked_lines(result)
        assert len(lines) == 2 * rules_each and all(line.startswith("-") and "cali:" in line for line in lines), lines
        assert all(any(address in line for address in removed) for line in lines)
        assert result["plan"]["rules"] == {"added": 0, "changed": 0, "removed": 2 * rules_each}
        fresh.module(module=module, **kept)
        command = ["nft", "list", "ruleset"] if dataplane == "nftables" else ["iptables-save"]
        written, expected = (re.findall(r"cali:[\w-]{16}", host.exec(*command)) for host in (changed, fresh))
        assert len(expected) > len(EXTERNAL) // 2 and sorted(written) == sorted(expected)
