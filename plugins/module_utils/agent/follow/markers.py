# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Selects the markers that a node has with any objects in the cluster."""

from __future__ import annotations

from ansible_collections.metal.nodenet.plugins.module_utils.agent.last_applied import Configuration
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.iptables.markers import EXISTS, HAS_RULES

#: Table and name of the marker chains that are never empty.
_NEVER_EMPTY = (["nat", "KUBE-SERVICES"], ["nat", "KUBE-POSTROUTING"])


def with_lasting_markers(configuration: Configuration) -> Configuration:
    """Return a configuration whose markers accept the chains and sets that later objects may have emptied."""
    markers = configuration.markers or {}
    try:
        rules = [[*place, EXISTS if kind == HAS_RULES and place[2:] not in _NEVER_EMPTY else kind, rule]
                 for *place, kind, rule in markers["rules"]]
        sets = dict.fromkeys(markers["sets"], False)
    except (KeyError, TypeError, ValueError):
        # The check of the markers reports the damage.
        return configuration
    return configuration._replace(markers={**markers, "rules": rules, "sets": sets})
