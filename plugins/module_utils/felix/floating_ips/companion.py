# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The dataplane that a run of ``floating_ip`` writes beside Felix's chains, for the keys that go beyond Felix."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from ...cluster.inside import ClusterAddresses, check_sources
from ...netfilter.kernel.conntrack import FlowSelector
from ...netfilter.model import FAMILIES
from ...netfilter.nftables.model import NftTable
from ...netfilter.nftables.own_table import FIP_DNAT, FLOATING_IP_MODULE, rules_of
from ...own_table.floating_ip import FloatingIP
from ...own_table.floating_rules import render_part
from ...reconcile.context import RunContext
from ...reconcile.own_table.dataplane import OwnTableDataplane
from ..address_names import address_names
from ..options import FloatingIPOptions
from .chains import aggregate, keeping_flows, stale_flows_between


def companion_of(floating_ips: Sequence[FloatingIP], options: FloatingIPOptions,
                 objects: Sequence[Any], context: RunContext) -> OwnTableDataplane:
    """Return the dataplane. ``floating_ips``: the enabled ones of this node. Raises ``ValueError``."""
    families = options.families or FAMILIES
    own = [floating for floating in _in_own_table(floating_ips, options) if floating.external.family in families]
    if own and options.bpf:
        raise ValueError(f"mappings: {own[0].external.text} has announce, outgoing or ports, which need rules that "
                         "packets do not meet with dataplane: 'bpf'")
    inside = ClusterAddresses.of(objects, options.pod_networks, options.inside)
    inside = inside.joined(floating.keys.inside for floating in own)
    _check_outgoing([floating for floating in own if floating.keys.outgoing], inside, context)

    def desired(family: str) -> NftTable | None:
        of_family = [floating for floating in own if floating.external.family == family]
        announced = [floating.external.text for floating in of_family if floating.keys.announce
                     and (floating.is_named or floating.external.text not in options.with_distant_pods)]
        return render_part(family, of_family, announced, inside.in_family(family), options.beside_felix)

    def stale_flows(family: str, before: NftTable | None, after: NftTable | None) -> list[FlowSelector]:
        selectors = stale_flows_between(rules_of(before, FIP_DNAT), rules_of(after, FIP_DNAT), family)
        return keeping_flows(selectors, floating_ips) if options.conntrack_cleanup else []

    return OwnTableDataplane(FLOATING_IP_MODULE, desired, stale_flows=stale_flows, families=families,
                             address_names=address_names, corrects_sources=options.conntrack_cleanup)


def _in_own_table(floating_ips: Sequence[FloatingIP], options: FloatingIPOptions) -> list[FloatingIP]:
    """Return those that have rules in the table, sorted. Of several pods for an address, Felix's choice counts."""
    pods = aggregate(floating_ips)[0]
    return sorted({floating.external.text: floating for floating in floating_ips
                   if (floating.keys.are_set or options.beside_felix)
                   and pods[floating.external.text] == floating.internal.text}.values())


def _check_outgoing(floating_ips: Sequence[FloatingIP], inside: ClusterAddresses, context: RunContext) -> None:
    sources: dict[str, str] = {}
    for external, internal, *_rest in floating_ips:
        place = f"mappings: {external.text}: outgoing"
        check_sources(place, [internal.text], inside, context)
        if sources.setdefault(internal.text, external.text) != external.text:
            raise ValueError(f"{place}: True, but the pod {internal.text} already leaves with "
                             f"{sources[internal.text]}. Set it on only one of them")
