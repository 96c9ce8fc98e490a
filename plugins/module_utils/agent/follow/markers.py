# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Selects the markers that a node has with any objects in the cluster."""

from __future__ import annotations

from ...felix import names
from ...reconcile.iptables.markers import EXISTS, HAS_RULES
from ..last_applied import Configuration

#: Table and name of the marker chains that are never empty.
_NEVER_EMPTY = (["nat", "KUBE-SERVICES"], ["nat", "KUBE-POSTROUTING"])
#: The ends of the names of Calico's chains in nftables whose rules come from objects.
_MAY_BE_EMPTY = (names.NAT_OUTGOING, names.FIP_DNAT, names.FIP_SNAT, names.CIDR_BLOCK)


def with_lasting_markers(configuration: Configuration) -> Configuration:
    """Return a configuration whose markers accept the chains and sets that later objects may have emptied."""
    markers = configuration.markers or {}
    try:
        rules = [[*place, EXISTS if kind == HAS_RULES and place[2:] not in _NEVER_EMPTY else kind, rule]
                 for *place, kind, rule in markers["rules"]]
        sets = dict.fromkeys(markers["sets"], False)
        chains = [[*place, chain] for *place, chain in markers.get("nftables", ()) if not chain.endswith(_MAY_BE_EMPTY)]
        nftables_sets = [[*place, False] for *place, _needs_elements in markers.get("nftables_sets", ())]
    except (KeyError, TypeError, ValueError, AttributeError):
        # The check of the markers reports the damage.
        return configuration
    return configuration._replace(markers={"rules": rules, "sets": sets, "nftables": chains,
                                           "nftables_sets": nftables_sets})
