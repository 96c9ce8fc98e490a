# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""When the rules are updated and compared."""

from __future__ import annotations

from ansible_collections.metal.nodenet.plugins.module_utils.agent.follow.schedule import Schedule


def test_two_updates_may_follow_each_other_then_one_per_period() -> None:
    schedule = Schedule(1, 30, 100.0)
    starts = []
    now = 100.0
    while now < 105:
        if schedule.seconds_until_update(now) <= 0:
            starts.append(now - 100)
            schedule.updated(now, now + 0.1, successful=True, compared=False)
        now += 0.25
    assert starts == [0, 0.25, 1, 2, 3, 4]


def test_a_failed_update_is_repeated_after_a_pause() -> None:
    schedule = Schedule(1, 30, 0.0)
    schedule.updated(0.0, 1.0, successful=False, compared=False)
    assert schedule.seconds_until_update(1.0) == 5
    assert schedule.seconds_until_update(6.0) <= 0


def test_comparisons_take_a_small_part_of_the_time() -> None:
    schedule = Schedule(1, 30, 0.0)
    assert schedule.seconds_until_check(10.0) == 20
    assert schedule.may_compare(30.0)
    schedule.checked(32.0)
    schedule.updated(30.0, 32.0, successful=True, compared=True)
    assert schedule.seconds_until_check(32.0) == 30
    assert not schedule.may_compare(400.0)
    assert schedule.may_compare(432.0)
