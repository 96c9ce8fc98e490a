# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the expectations that fail for lack of a sysctl, and that are met after the run."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from ....module_utils.expectations.expectation import Expectation
from ....module_utils.expectations.results import Fate, NodePaths, Start
from ....module_utils.netfilter.model import IPV4, IPV6
from ....module_utils.netfilter.rules.addresses import family_of
from ...common.expected.grades import Grade, grade_ends
from ...common.expected.paths import FleetPaths, PathEnd

#: The sysctls of a run on which a trace depends, each with the family of its connections.
TRACED_SYSCTLS = {"net.ipv4.ip_forward": IPV4, "net.bridge.bridge-nf-call-iptables": IPV4,
                  "net.ipv6.conf.all.forwarding": IPV6, "net.bridge.bridge-nf-call-ip6tables": IPV6}


def repaired_expectations(hosts: Mapping[str, NodePaths]) -> dict[tuple[str, str], Collection[str]]:
    """Return their texts, by the host that stops their packets and by family.

    A node that gets its first rules repairs nothing.
    """
    before, after = FleetPaths(hosts, is_after=False), FleetPaths(hosts, is_after=True)
    starts = ((host, entry.expectation, start) for host, paths in hosts.items() for entry in paths.entries
              for start in entry.starts if not start.is_new)
    repaired: dict[tuple[str, str], dict[str, None]] = {}
    for host, expectation, start in starts:
        ends = list(before.ends(host, start, start.sides.ways(False)))
        stopping = [name for name in _stopping_hosts(expectation, start, ends) if not hosts[name].is_first_write]
        if stopping and grade_ends(expectation, start,
                                   list(after.ends(host, start, start.sides.ways(True)))).grade == Grade.MET:
            for name in stopping:
                family = str(family_of(start.address.partition("/")[0]))
                repaired.setdefault((name, family), {})[expectation.text] = None
    return dict(repaired)


def _stopping_hosts(expectation: Expectation, start: Start, ends: Sequence[PathEnd]) -> list[str]:
    """Return the hosts that certainly stop requests or replies of a connection.

    A connection that only lacks a rule or a pod does not count. No sysctl supplies these, and a program that the trace
    does not see, such as kube-proxy in IPVS mode, may deliver it already.
    """
    if not expectation.works or grade_ends(expectation, start, ends).grade <= Grade.UNKNOWN:
        return []
    return [end.host for end in ends
            if end.way.fate in (Fate.BLOCKED, Fate.UNANSWERED) and not (end.way.condition or end.way.lacks_pod)]
