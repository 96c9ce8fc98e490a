# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The comparison of lost connections with those that a plan has shown."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.harms.shown_losses import ShownLosses, loss_keys
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.node_traffic import node_traffic


def traffic(*services, losses=None, complete=True, **fields):
    changes = [{"service": name, "family": "ipv4", "protocol": "tcp", "destination": "10.96.0.1:80", "port": 80,
                "addresses": ["10.96.0.1"], "source": "anywhere", "failing_clients": ["outside"],
                "subject": name, "loss": True, "effects": ["rejected"], "text": name, **fields} for name in services]
    field = {"changes": changes, "losses": losses or len(changes), "complete": complete, "unfinished": ""}
    return node_traffic({"kube_nat_chains": {"traffic": field}}, None)


@pytest.mark.parametrize(("now", "is_as_planned", "expected"), [
    (traffic("a"), False, []),
    (traffic(), False, []),
    (traffic("a", effects=["dropped"]), False, []),
    (traffic("a", "b"), True, ["b"]),
    (traffic("b", effects=["untranslated"]), True, ["b"]),
    (traffic("b", loss=False, losses=-1), True, []),
    (traffic("a", family="ipv6"), True, ["a"]),
    (traffic("a", failing_clients=["outside", "pods"]), True, ["a"]),
    (traffic("a", losses=200), True, []),
    (traffic("a", losses=200), False, ["more connections are lost than a plan can list"]),
    (traffic("a", complete=False), False, ["not all connections were compared (too many destinations)"])])
def test_only_listed_losses_count_as_shown(now, is_as_planned, expected):
    assert list(ShownLosses(loss_keys(traffic("a"))).unshown(now, is_as_planned)) == expected
