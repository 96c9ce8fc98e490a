# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Joins who answers ARP or neighbour discovery for each address, as the hosts have asked their links. It is pure.

A host that begins to announce an address must be the only machine that answers after the run. So each answer must come
from a host that gives the address up in this run. In an audit, some other node must hear each announced address.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import NamedTuple

from .link_answer import LinkAnswer


class FleetAnswers:
    """The answers of all hosts of a run."""

    def __init__(self, by_host: Mapping[str, Sequence[LinkAnswer]]) -> None:
        self._answers = [(host, answer) for host, answers in by_host.items() for answer in answers]
        #: By address: the hosts that will announce it, and the MACs that stop answering for it.
        self._announcing: dict[str, list[str]] = defaultdict(list)
        self._leaving: dict[str, set[str]] = defaultdict(set)
        for host, answer in self._answers:
            if answer.will_announce:
                self._announcing[answer.address].append(host)
            elif answer.announces:
                self._leaving[answer.address].update(answer.own_macs)

    def beginning(self) -> Iterator[tuple[str, LinkAnswer]]:
        """Yield each host that begins to announce an address."""
        return ((host, answer) for host, answer in self._answers if answer.begins)

    def announcing(self, address: str) -> Sequence[str]:
        """Return the hosts that announce an address after the run."""
        return self._announcing[address]

    def staying(self, answer: LinkAnswer) -> list[str]:
        """Return the MACs of an answer that do not give its address up in this run."""
        return [mac for mac in answer.others or () if mac not in self._leaving[answer.address]]

    def unanswered(self) -> Iterator[tuple[str, LinkAnswer]]:
        """Yield each host that has asked for an address for which no machine will answer."""
        return ((host, answer) for host, answer in self._answers
                if answer.others is not None and not self._announcing[answer.address] and not self.staying(answer))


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


class AnnouncementSummary(NamedTuple):
    """What an audit has heard on one node, in both families."""

    announced: Sequence[str] = ()
    #: The other floating IPs of its subnets, by whether it has got an answer.
    heard: Sequence[str] = ()
    silent: Sequence[str] = ()

    @classmethod
    def of(cls, answers: Sequence[LinkAnswer]) -> AnnouncementSummary:
        """Return the summary of a node's answers."""
        others = [answer for answer in answers if not answer.announces]
        return cls([answer.address for answer in answers if answer.announces],
                   [answer.address for answer in others if answer.others],
                   [answer.address for answer in others if answer.others == []])


def unheard(nodes: Mapping[str, AnnouncementSummary]) -> Iterator[tuple[str, str, list[str]]]:
    """Yield each node with an announced address that no other node has heard, and the nodes that have asked."""
    heard = {address for summary in nodes.values() for address in summary.heard}
    asking: dict[str, list[str]] = defaultdict(list)
    for node, summary in nodes.items():
        for address in set(summary.silent) - heard:
            asking[address].append(node)
    for node, summary in nodes.items():
        for address in filter(asking.__contains__, summary.announced):
            yield node, address, asking[address]
