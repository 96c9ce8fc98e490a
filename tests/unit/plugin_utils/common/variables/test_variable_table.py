# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The table of the playbooks' variables agrees with the playbooks, and orders values by their protection."""

from __future__ import annotations

import random
from types import SimpleNamespace

from ansible.executor.playbook_executor import PlaybookExecutor
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.protections import protects_less
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.variable_table import VARIABLES, Pin
from support.harness.fleet import TOP


def test_each_row_belongs_to_a_playbook_that_reads_the_variable():
    playbooks = {path.stem for path in TOP.glob("playbooks/*.yml")}
    for name, variable in VARIABLES.items():
        assert variable.rows.keys() <= {*variable.playbooks.split()} <= playbooks, name


def changed_hosts(sizes, hosts):
    """Return how many hosts Ansible has reached after each batch."""
    executor = SimpleNamespace(_inventory=SimpleNamespace(get_hosts=lambda *_pattern, **_order: list(range(hosts))))
    batches = PlaybookExecutor._get_serialized_batches(executor, SimpleNamespace(hosts="", order="", serial=sizes))
    return [batch[-1] + 1 for batch in batches]


def test_batches_protect_less_if_ansible_reaches_a_host_earlier():
    chance, verdicts = random.Random(84), set()
    for _case in range(500):
        hosts = chance.randint(1, 30)
        planned, current = (chance.choices([0, 1, 2, 5, "0%", "20%", "50%", "100%"], k=chance.randint(0, 3))
                            for _side in range(2))
        is_earlier = any(now > then for now, then in zip(changed_hosts(current, hosts), changed_hosts(planned, hosts)))
        assert protects_less(Pin.SMALLER_BATCHES, planned, current, hosts) == is_earlier, (planned, current, hosts)
        verdicts.add(is_earlier)
    assert verdicts == {True, False}
