# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which hosts are written together, and what an earlier rollback means for a change."""

from __future__ import annotations

import random
from types import SimpleNamespace

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.evidence import JointResult
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.window import Window
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.window_settings import WindowSettings
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.records.host_changes import HostChanges
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write import running_batch
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.batches import (
    BatchLimits,
    oversized_batches,
    plan_batches,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.earlier_runs import (
    marks_of,
    note_outcomes,
    rollback_warnings,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.running_batch import RunningBatch

DEFAULT, TIMEOUT = [1, "20%", "100%"], "nodenet_commit_confirm_timeout"


def module(name="kube_nat_chains", plan="a", options=None, **review):
    changes = [{"name": option, "after": value} for option, value in (options or {}).items()]
    return SimpleNamespace(name=name, plan_sha256=plan, changed=True, review=review, option_changes=changes)


#: An edit, an edit on a node with pods, moved endpoints, only a stored configuration, and no change.
KINDS = {"e": ([module()], 0), "p": ([module()], 2), "m": ([module(changes=[])], 2), "s": ([module(plan="")], 0),
         "u": ([SimpleNamespace(plan_sha256="", changed=False)], 0)}


def batches(kinds, sizes=None, forks=5, moves=(), written=0):
    hosts = list(map(str, range(len(kinds))))
    records = {host: HostChanges(host, KINDS[kind][0], JointResult(triable=KINDS[kind][1]))
               for host, kind in zip(hosts, kinds, strict=True)}
    limits = BatchLimits(DEFAULT if sizes is None else sizes, sizes is not None, forks, len(hosts))
    return plan_batches(hosts, records, moves, limits, written), limits


@pytest.mark.parametrize(("kinds", "arguments", "expected"), [
    ("e" * 10, {}, "0 12 34567 89"), ("e" * 10, {"forks": 1}, "0 1 2 3 4 5 6 7 8 9"),
    ("e" * 10, {"forks": 50}, "0 12 3456789"), ("e" * 10, {"written": 2}, "01234 56789"),
    ("eepe", {}, "2 0 13"), ("smue", {}, "3 0 12"), ("uuum", {}, "3 0 12"),
    ("e" * 8, {"sizes": ["100%"], "forks": 2}, "01234567"), ("e" * 8, {"sizes": [2, 0], "forks": 2}, "01 234567"),
    ("eep", {"sizes": [2]}, "20 1"), ("eee", {"sizes": []}, "012"),
    ("ppee", {"moves": ["01"]}, "2 01 3"), ("pse", {"moves": ["02"]}, "02 1"),
    ("e" * 6, {"moves": ["15", "53"], "forks": 2}, "0 135 24"), ("eee", {"moves": ["19"], "sizes": [1]}, "0 1 2")])
def test_the_batches(kinds, arguments, expected):
    assert " ".join(map("".join, batches(kinds, **arguments)[0])) == expected


@pytest.mark.parametrize("seed", range(20))
def test_each_host_is_written_once_and_only_a_moving_address_enlarges_a_batch(seed):
    chance = random.Random(seed)
    kinds, forks = chance.choices("epms", k=chance.randint(2, 40)), chance.randint(1, 8)
    hosts = list(map(str, range(len(kinds))))
    moves = [chance.sample(hosts, 2) for _move in range(chance.randint(0, 3))]
    planned, _limits = batches(kinds, forks=forks, moves=moves)
    moving = {host for move in moves for host in move}
    assert sorted(host for batch in planned for host in batch) == sorted(hosts)
    assert all(any({*move} <= {*batch} for batch in planned) for move in moves)
    assert all(len(batch) <= (forks if position else 1) or moving >= {*batch} for position, batch in enumerate(planned))
    # Ansible runs the includes of the role in this order.
    firsts = [min(map(int, batch)) for batch in planned[1:]]
    assert firsts == sorted(firsts)


def test_a_size_of_the_user_that_cannot_be_kept_is_named():
    assert oversized_batches(*batches("eee", sizes=[1], moves=["12"])) == [["1", "2"]]
    assert not oversized_batches(*batches("eee", forks=1, moves=["12"]))


def window(timeout=None):
    return Window(WindowSettings({TIMEOUT: timeout}, {}, given=[TIMEOUT]) if timeout else WindowSettings({}, {}))


@pytest.mark.parametrize(("hosts", "timeout", "seconds_of_host", "guard", "warns"), [
    (5, None, 500, 120, False), (6, None, 1, 240, False), (30, None, 1, 720, False), (5, 10, 1, 10, False),
    (5, 10, 11, 10, True), (30, 90, 1, 90, True), (30, 120, 1, 120, False), (30, 120, 25, 120, True)])
def test_the_default_guard_grows_with_the_waves_and_a_given_one_is_checked(monkeypatch, hosts, timeout, seconds_of_host,
                                                                           guard, warns):
    warnings, batch = [], RunningBatch(["node"] * hosts, 5)
    monkeypatch.setattr(running_batch, "show_warning", warnings.append)
    batch.warn_if_too_slow(window(timeout), seconds_of_host)
    assert (window(timeout).guard_seconds(batch.waves), bool(warnings)) == (guard, warns)


MASQUERADE = module("calico_masq", "m", {"nat_outgoing_address": "192.0.2.101"})


@pytest.mark.parametrize(("undone", "now", "is_repeated"), [
    ([module()], [module()], True), ([module()], [module(plan="b")], False), ([module()], [module(), MASQUERADE], True),
    # Pods have moved since the rollback.
    ([module(), MASQUERADE], [module(plan="b"), MASQUERADE], True),
    ([module(options={"masquerade_all": True})], [module(plan="b", options={"masquerade_all": True})], True),
    ([module(), MASQUERADE], [module()], False),
    ([MASQUERADE], [module("calico_masq", "n", {"nat_outgoing_address": "192.0.2.11"})], False),
    ([module("floating_ip")], [module("floating_ip")], True), ([module(plan="")], [module(plan="")], False)])
def test_a_change_that_was_rolled_back_is_recognised_until_it_is_confirmed(tmp_path, undone, now, is_repeated):
    note_outcomes(str(tmp_path), "run-1", {"node5": (marks_of(undone), "it timed out")}, {})
    warnings = rollback_warnings(str(tmp_path), marks_of(now))
    assert ["in run run-1. node5: it timed out" in warning for warning in warnings] == [True] * is_repeated
    note_outcomes(str(tmp_path), "run-2", {}, {"node1": marks_of(undone)})
    assert rollback_warnings(str(tmp_path), marks_of(now)) == warnings
    note_outcomes(str(tmp_path), "run-3", {}, {"node5": marks_of(undone)})
    assert not rollback_warnings(str(tmp_path), marks_of(now))


def test_a_damaged_history_is_named_and_replaced(tmp_path):
    (tmp_path / "log.json").write_text("{")
    assert "is unknown" in rollback_warnings(str(tmp_path), ["mark"])[0]
    note_outcomes(str(tmp_path), "run-1", {}, {})
    assert not rollback_warnings(str(tmp_path), ["mark"])
