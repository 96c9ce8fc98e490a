# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure how long the effects of a plan on connections take on a Calico node: ``python tests/bench/effects.py``."""

from __future__ import annotations

import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.difference import MOST_STEPS
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare.row_fields import traffic_of
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.limits import Budget
from support.samples.policy_nodes import CHANGES, changed_node

#: Pods, policies and services besides those of the recorded node.
_SIZES = ((0, 0, 1), (110, 50, 1), (250, 250, 1), (110, 50, 150))


def main() -> None:
    print("CPU seconds and steps to compare all connections before and after a change\n")
    print(f"{'pods':>5} {'policies':>9} {'services':>9}  {'change':<14} {'seconds':>8} {'steps':>8}  result")
    for pods, policies, services in _SIZES:
        for change in CHANGES:
            rules, budget = changed_node(change, pods, policies, services), Budget(MOST_STEPS)
            started = time.process_time()
            traffic = traffic_of([rules], lambda _rule: "", budget=budget)
            print(f"{pods:>5} {policies:>9} {services:>9}  {change:<14} {time.process_time() - started:>8.2f} "
                  f"{budget.used:>8}  {traffic['unfinished'] or traffic['effects']}", flush=True)


if __name__ == "__main__":
    main()
