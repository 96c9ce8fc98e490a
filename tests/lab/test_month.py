# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Seeded nights beside a real kube-proxy, and with the manual's inventory for nodes without it."""

from __future__ import annotations

import os

import pytest
from lab.month.mistakes import MISTAKES
from lab.month.month import Month
from lab.month.outages import OUTAGES
from lab.month.plain_month import PlainMonth, draw_days
from lab.month.schedule import draw_nights
from lab.readme_site import ReadmeSite

_SEED = int(os.environ.get("NODENET_SEED") or 1)
_NIGHTS = int(os.environ.get("NODENET_NIGHTS") or 3)
_OUTAGES = int(os.environ.get("NODENET_OUTAGES") or _NIGHTS * len(OUTAGES) // 30)


@pytest.mark.timeout(900 + 300 * _NIGHTS)
def test_each_failed_audit_and_each_change_has_a_cause(site: ReadmeSite) -> None:
    month = Month(site)
    for night in draw_nights(_SEED, _NIGHTS, _OUTAGES):
        month.live(night)
    month.assert_no_fault(_SEED)


@pytest.mark.timeout(900 + 300 * _NIGHTS)
def test_the_defaults_follow_the_cluster_and_stop_each_mistake(site: ReadmeSite) -> None:
    month = PlainMonth(site, _SEED)
    for day in draw_days(_SEED, _NIGHTS, min(_NIGHTS, len(MISTAKES))):
        month.live(day)
    month.assert_no_fault(_SEED)
