# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""How long a trial waits for a connection that has never worked."""

from __future__ import annotations

import time

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.trials import rounds
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.trials.records import Tally, TrialTarget
from support.harness.node import node

TARGET = TrialTarget("server", "127.0.0.1", 8080, "tcp")


@pytest.mark.parametrize(("verdict", "worked", "failed"), [("DROP", 0, 3), ("ACCEPT", 1, 0)])
def test_only_a_silent_target_gets_more_attempts_and_they_wait_together(monkeypatch, verdict, worked, failed):
    starts, attempt = [], rounds.attempt

    def timed(*arguments, **options):
        starts.append(time.monotonic())
        return attempt(*arguments, **options)

    def run():
        tally = rounds.measure(TARGET.connection(""), TARGET, False, Tally(), time.monotonic() + 60)
        assert (tally.worked, tally.failed, tally.keeps_failing) == (worked, failed, bool(failed))
        assert starts[-1] - starts[0] < rounds._TIMEOUT

    monkeypatch.setattr(rounds, "attempt", timed)
    with node() as host, host.listen(TARGET.address, TARGET.port):
        host.iptables("-A", "INPUT", "-p", "tcp", "--dport", str(TARGET.port), "-j", verdict)
        host.run_inside(run)
