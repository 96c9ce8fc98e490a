# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""All repetitions of a run share one limit."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel import repetition
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.repetition import attempts, renew_limit


@pytest.fixture
def clock(monkeypatch):
    clock = SimpleNamespace(now=0.0)
    monkeypatch.setattr(repetition, "time", SimpleNamespace(monotonic=lambda: clock.now))
    renew_limit()
    yield clock
    renew_limit()


def fail_always(clock, seconds):
    count = 0
    for _attempt in attempts():
        clock.now += seconds
        count += 1
    return count


def test_nested_loops_do_not_multiply_the_limit(clock):
    for _outer in attempts():
        for _middle in attempts():
            fail_always(clock, 1)
    assert 60 <= clock.now < 70


def test_a_later_step_gets_two_attempts_and_an_undo_the_whole_limit(clock):
    assert [fail_always(clock, 1), fail_always(clock, 1)] == [61, 2]
    renew_limit()
    assert fail_always(clock, 1) == 61


def test_a_long_write_is_repeated_too(clock):
    assert fail_always(clock, 100) == 13
