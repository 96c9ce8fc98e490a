# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds pools and settings that work with iptables, but that Felix cannot write to nftables.

The collection's modules write them in an equivalent form, so a node without Felix has no finding.
"""

from __future__ import annotations

from collections.abc import Iterator

from ...cluster.input import node_name_of
from ...cluster.kinds import kinds_read
from ...felix.crashes import can_crash_on_nested_pools, nested_pools, wildcard_filters
from ...felix.detect.sources import Configuration, configuration_of
from ...finding import WARNING, Code, Finding
from ...kube_proxy.options import IPTABLES, IPVS
from ...netfilter.kernel.programs import FELIX_PROGRAMS
from .switch import Switch, SwitchCheck

NESTED_POOLS = Code(
    "calico_nested_pools", WARNING, "an IP pool lies inside another one. Felix 3.32.1 crashes on that in its nftables "
    "dataplane. Calico 3.32.3, 3.33.0 and later versions do not",
    "Upgrade Calico, or delete one of the two pools. Disabling it is not enough. If the inner one only keeps "
    "addresses from being assigned, use an IPReservation instead")
INTERFACE_FILTER = Code(
    "calico_interface_filter", WARNING, "`iptablesNATOutgoingInterfaceFilter` ends in `+`, as in `eth+`. Felix 3.32.1 "
    "crashes on that in its nftables dataplane",
    "Set iptablesNATOutgoingInterfaceFilter to the name of one interface, or remove it")
_CRASH = "Felix 3.32.1 crashes on that after the switch"
#: A finding names at most this many pairs of pools.
_MAX_PAIRS = 3


def _configuration(switch: Switch) -> Configuration:
    return configuration_of(switch.node, switch.objects, node_name_of(switch.params.node_name))


def _nested_pools(switch: Switch) -> Iterator[Finding]:
    if not switch.node.programs(FELIX_PROGRAMS) or not can_crash_on_nested_pools(_configuration(switch)):
        return
    if "IPPool" not in kinds_read(switch.objects):
        switch.warnings.append("the cluster file has no IPPools, so it was not checked whether one lies inside "
                               f"another. {_CRASH}")
    pairs = [pair.text for pair in nested_pools(switch.objects, _configuration(switch))]
    if pairs:
        more = f", and {len(pairs) - _MAX_PAIRS} more" if len(pairs) > _MAX_PAIRS else ""
        yield NESTED_POOLS.finding(f"the IP pool {', '.join(pairs[:_MAX_PAIRS])}{more}. {_CRASH}")


def _interface_filter(switch: Switch) -> Iterator[Finding]:
    if not switch.node.programs(FELIX_PROGRAMS):
        return
    for wildcard in wildcard_filters(switch.objects, _configuration(switch)):
        yield INTERFACE_FILTER.finding(f"{wildcard.text}. {_CRASH}")


CHECKS = (SwitchCheck(NESTED_POOLS, (IPTABLES, IPVS), _nested_pools),
          SwitchCheck(INTERFACE_FILTER, (IPTABLES, IPVS), _interface_filter))
