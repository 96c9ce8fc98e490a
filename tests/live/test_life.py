# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""One short life of a fleet. ``make fuzz`` runs random ones: see docs/develop/tests.md."""

from __future__ import annotations

import json
import os
from itertools import chain

import pytest
from live.life.life import Life, shortened
from live.life.steps import parse
from live.life.world import commands_in

#: The edit lets one more client in at a node port, and closes the load balancers to one that has connections.
FIRST = [{"ports": [30020], "allow": ["198.18.0.0/15"]}, {"ports": ["30000-32767"], "allow": ["::/0"]}]
SECOND = [{"ports": [30020], "allow": ["198.18.0.0/15", "2001:db8:8::/48"]}, FIRST[1],
          {"address": "198.51.100.128/25", "ports": [80], "allow": ["198.19.0.10"]}]
STEPS = f"""
begin way=guarded 'followed=["node2"]' addresses=some localnet=true 'ingress={json.dumps(FIRST)}'
reschedule host=node2 pod=mail reuse=true
flap host=node2
cut_off host=node1
edit 'node_ports=["192.0.2.0/24","2001:db8:1::/64"]' 'ingress={json.dumps(SECOND)}' in_use=true
review way=role two_plays=true
other_controller
write way=apply pin=true accept=printed export=old fault=probe_fails victim=node3 pods=during
rollback pods=before
write way=apply accept=printed 'limit=["node1"]'
write way=role
rollback
flush host=node1
heal host=node1
reboot host=node1
repair host=node3
move_address fault=probe_fails victim=new
"""


@pytest.mark.timeout(1800)
def test_a_short_life(tmp_path):
    life = Life(tmp_path)
    try:
        life.run(chain(parse(STEPS), life.random_steps(seed=1, count=1)))
    except AssertionError:
        print(*(path.read_text()[-3000:] for path in sorted(tmp_path.glob("run-*.log"), key=os.path.getmtime)[-1:]))
        raise
    finally:
        print(log := (tmp_path / "steps").read_text())
    for kind in ("write", "ingress edit with a harm"):
        assert all(life.counts[f"{kind} was {outcome}"] for outcome in ("failed", "written", "refused"))
    assert list(map(str, parse(log))) == list(map(str, life.steps)) and len(life.steps) == 18


def test_a_shortened_life_keeps_only_the_steps_that_its_failure_needs():
    assert shortened(list(range(16)), lambda steps: {3, 11} <= set(steps)) == [0, 3, 11, 15]


def test_a_command_in_the_json_of_a_task_is_taken_as_its_reader_would_type_it():
    command = """ansible-playbook -i inventory.yml -e '{"ansible_port": 22}' metal.nodenet.rollback"""
    result = {"msg": f"To undo that run:\n  {command}\nNo node was changed.", "changed": False}
    output = [f"To undo this run: {command}  ", f"fatal: [node1]: FAILED! => {json.dumps(result)}",
              f"ok: [node1] => {json.dumps(result, indent=4)}"]
    assert list(commands_in("\n".join(output))) == [command] * 3
