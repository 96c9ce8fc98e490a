# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Joins who answers ARP or neighbour discovery for each floating IP, as the hosts have asked their links.

A host that begins to announce an address must be the only machine that answers after the run. So each answer must come
from a host that gives the address up in this run.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence

from ....module_utils.announcements.link_answer import LinkAnswer
from ....module_utils.reconcile.node_harm import ANSWERED, NodeHarm
from ...common.report.host_ranges import compact_hosts
from .evidence import HostEvidence


class FleetAnswers:
    """The answers of all hosts."""

    def __init__(self, hosts: Mapping[str, HostEvidence]) -> None:
        self._answers = [(host, answer) for host, evidence in hosts.items() for answer in evidence.link_answers]
        #: By address: the hosts that will announce it, and the MACs that stop answering for it.
        self._announcing: dict[str, list[str]] = defaultdict(list)
        self._leaving: dict[str, set[str]] = defaultdict(set)
        for host, answer in self._answers:
            if answer.will_announce:
                self._announcing[answer.address].append(host)
            elif answer.announces:
                self._leaving[answer.address].update(answer.own_macs)

    def _staying(self, answer: LinkAnswer) -> list[str]:
        return [mac for mac in answer.others or () if mac not in self._leaving[answer.address]]

    def conflicts(self) -> Iterator[tuple[str, NodeHarm]]:
        """Yield each host that would begin to announce an address beside another machine."""
        for host, answer in self._answers:
            if not answer.begins:
                continue
            address, hosts = answer.address, self._announcing[answer.address]
            if hosts[1:]:
                yield host, NodeHarm(ANSWERED, address, f"{compact_hosts(hosts)} would each announce it")
            elif macs := ", ".join(self._staying(answer)):
                nodes = [answer.old_nodes[mac] for mac in self._staying(answer) if mac in answer.old_nodes]
                remedy = f"Include {compact_hosts(nodes)} in the run" if nodes else "Free the address first"
                yield host, NodeHarm(ANSWERED, address, f"it cannot be announced, because {macs} already answers for "
                                     f"it on {answer.link}. {remedy}")
            elif answer.error:
                yield host, NodeHarm(ANSWERED, address, answer.error, is_certain=False)

    def unanswered(self) -> Iterator[tuple[str, LinkAnswer]]:
        """Yield each host that has asked for an address for which no machine will answer."""
        return ((host, answer) for host, answer in self._answers
                if answer.others is not None and not self._announcing[answer.address] and not self._staying(answer))


def without_judged(answers: Sequence[LinkAnswer], judged: Sequence[LinkAnswer]) -> list[LinkAnswer]:
    """Return a host's answers without the machines that the verdict about all hosts has let pass."""
    known = {(answer.address, mac) for answer in judged if answer.begins for mac in answer.others or ()}
    return [answer._replace(others=[mac for mac in answer.others if (answer.address, mac) not in known])
            if answer.begins and answer.others else answer for answer in answers]


def without_later_hosts(answers: Sequence[LinkAnswer], hosts: Collection[str]) -> list[LinkAnswer]:
    """Return a host's answers without those of the old nodes that a later batch of ``serial`` will write."""
    names = {host.partition(".")[0] for host in hosts}
    return [answer._replace(others=[mac for mac in answer.others
                                    if answer.old_nodes.get(mac, "").partition(".")[0] not in names])
            if answer.old_nodes and answer.others else answer for answer in answers]
