# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What is freed between two updates."""

from __future__ import annotations

import gc

from ansible_collections.metal.nodenet.plugins.module_utils.agent.follow.garbage import GarbageCollector
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.meaning import meanings


def test_rules_of_earlier_updates_are_forgotten() -> None:
    meanings("-j KUBE-SEP-GONE", "ipv4")
    try:
        GarbageCollector().collect(may_take_long=False)
    finally:
        gc.enable()
    assert meanings.cache_info().currsize == 0
