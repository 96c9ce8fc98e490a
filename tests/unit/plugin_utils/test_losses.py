# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The comparison of lost connections with those that a plan has shown."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.losses import shown_losses, unshown_losses


def traffic(*services, rejected=None, complete=True):
    changes = [{"service": name, "protocol": "tcp", "destination": "10.96.0.1:80", "source": "anywhere",
                "effects": ["rejected"], "text": name} for name in services]
    return {"changes": changes, "effects": {"rejected": rejected or len(changes)}, "complete": complete,
            "unfinished": ""}


@pytest.mark.parametrize(("now", "is_as_planned", "expected"), [
    (traffic("a"), False, []),
    (None, False, []),
    (traffic("a", "b"), True, ["b"]),
    (traffic("a", rejected=200), True, []),
    (traffic("a", rejected=200), False, ["more rejected connections than a plan can list"]),
    (traffic("a", complete=False), False, ["not all connections were compared (too many destinations)"])])
def test_only_listed_losses_count_as_shown(now, is_as_planned, expected):
    assert list(unshown_losses(shown_losses(traffic("a")), now, is_as_planned)) == expected


@pytest.mark.parametrize(("is_as_planned", "in_old_words", "expected"), [
    (True, True, ["b"]), (False, True, ["", "b"]), (True, False, ["", "b"])])
def test_an_older_plan_covers_a_range_under_another_name_if_the_rules_are_as_planned(is_as_planned, in_old_words,
                                                                                     expected):
    shown = {"rejected": ["10.96.0.0/12, 203.0.113.0/24 from other hosts"]}
    assert list(unshown_losses(shown, traffic("", "b"), is_as_planned, in_old_words)) == expected
