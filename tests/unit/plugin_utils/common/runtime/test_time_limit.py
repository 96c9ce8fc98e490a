# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The default of ``nodenet_node_timeout``, and the variable's values."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from ansible.errors import AnsibleActionFail
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.time_limit import NodeTimeout


def limit(action="metal.nodenet.kube_nat_chains", services=0, has_guard=False, **values):
    return NodeTimeout.of(SimpleNamespace(get=values.get), services, has_guard).seconds_for(action)


@pytest.mark.parametrize(("variables", "seconds"), [
    ({}, 240),
    ({"services": 10_000}, 440),
    ({"has_guard": True, "nodenet_commit_confirm_timeout": "600"}, 1200),
    ({"has_guard": True, "nodenet_commit_confirm_timeout": 30}, 240),
    ({"action": "ansible.builtin.package"}, 1800),
    ({"has_guard": True, "nodenet_commit_confirm_timeout": 600, "nodenet_node_timeout": "30"}, 30)])
def test_the_default_grows_with_the_work(variables, seconds):
    assert limit(**variables) == seconds


@pytest.mark.parametrize("value", [0, -1, 1.5, True, "", "5m", [5], 10**30])
def test_other_values_than_seconds_are_refused(value):
    with pytest.raises(AnsibleActionFail, match="nodenet_node_timeout: .* is not a whole number from 1 to"):
        limit(nodenet_node_timeout=value)
