# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the hosts that would begin to announce an address beside another machine."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from ....module_utils.announcements.fleet_answers import FleetAnswers
from ....module_utils.harms.harm import Harm, HarmKind, Risk
from ...common.report.host_ranges import compact_hosts
from .evidence import HostEvidence


def answers_of(hosts: Mapping[str, HostEvidence]) -> FleetAnswers:
    """Return what the hosts have heard on their links."""
    return FleetAnswers({host: evidence.link_answers for host, evidence in hosts.items()})


def address_conflicts(hosts: Mapping[str, HostEvidence]) -> Iterator[Harm]:
    """Yield a harm for each such host."""
    fleet = answers_of(hosts)
    for host, answer in fleet.beginning():
        address, announcing, macs = answer.address, fleet.announcing(answer.address), fleet.staying(answer)
        if announcing[1:]:
            yield Harm(HarmKind.ANSWERED, address, f"{compact_hosts(announcing)} would each announce it", hosts=(host,))
        elif macs:
            nodes = [answer.old_nodes[mac] for mac in macs if mac in answer.old_nodes]
            remedy = f"Include {compact_hosts(nodes)} in the run" if nodes else "Free the address first"
            yield Harm(HarmKind.ANSWERED, address, f"it cannot be announced, because {', '.join(macs)} already "
                       f"answers for it on {answer.link}. {remedy}", hosts=(host,))
        elif answer.error:
            yield Harm(HarmKind.ANSWERED, address, answer.error, risk=Risk.UNKNOWN, hosts=(host,))
