# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reports the floating IPs for which nobody answers ARP or neighbour discovery, or a second machine does.

A node cannot ask itself. So other nodes ask for the addresses that it announces, and a check across nodes joins that.
"""

from __future__ import annotations

import zlib
from collections.abc import Iterator, Sequence

from ..announcements.fleet_answers import AnnouncementSummary
from ..announcements.link_answer import LINK_ANSWERS, LinkAnswer
from ..announcements.link_answers import ask_links
from ..announcements.state import ANNOUNCEMENTS
from ..cluster.lenient import mappings_among
from ..cluster.own_node import own_node_name
from ..diagnosis.cause import NOT_DIAGNOSED
from ..diagnosis.check import failure_of
from ..diagnosis.summary import Fact, Summary
from ..felix.options import FloatingIPOptions
from ..finding import BROKEN, NOTE, WARNING, Code, Finding, merge_subjects
from ..netfilter.rules.addresses import family_of, parse_address
from ..node_state.state import NodeState
from .comparison import Comparison
from .floating_summary import TOPIC as FLOATING_TOPIC
from .floating_summary import FloatingSummary

TOPIC = "announcements"
_ANNOUNCE = "Set announce: true in its mapping. Without that, only a router with a route to the node reaches it"
UNANSWERED = Code(
    "floating-ip-unanswered", WARNING,
    "a floating IP is in the node's subnet, and nobody answers ARP or neighbour discovery for it", _ANNOUNCE)
ONLY_ROUTED = Code(
    "floating-ip-only-routed", NOTE,
    "nobody answers for a floating IP in the node's subnet, but a route or a connection shows that it is routed",
    "If hosts of that subnet must reach it directly, set announce: true in its mapping")
CONTESTED = Code(
    "floating-ip-contested", BROKEN, "the node announces an address, and another machine answers for it as well",
    "Take the address from the machine with that MAC. If it is the old node of the pod, end the pod there, or review "
    "and write there if the pod is gone")
#: In a larger cluster, about this many nodes ask for the addresses of the others. Each question is a broadcast.
_ASKING_NODES = 20


def answer_findings(node: NodeState, comparisons: Sequence[Comparison], summary: Summary) -> list[Finding]:
    """Return the findings about a node, and add its facts to ``summary``, which must have its floating IPs."""
    try:
        mapped = {address for fields in summary.get(FLOATING_TOPIC, {}).values()
                  for address in FloatingSummary(*fields).mapped}
        answers = _answers(node, mapped, comparisons)
    except Exception as error:
        # A defect here must not hide the outage that another check finds.
        return [failure_of("who answers for the floating IPs could not be checked", error).finding()]
    if answers:
        Fact(TOPIC, AnnouncementSummary.of(answers)).add_to(summary)
    return list(merge_subjects(finding for answer in answers if answer.announces or answer.address in mapped
                               for finding in _findings(answer)).values())


def _answers(node: NodeState, mapped: set[str], comparisons: Sequence[Comparison]) -> list[LinkAnswer]:
    """A copy of the node's state keeps the answers. Saved files have none."""
    if node.is_live and LINK_ANSWERS not in node.facts:
        of_others = {address for comparison in comparisons for address in _announced_anywhere(node, comparison)}
        announced = [announcement.address for announcement in node.read(ANNOUNCEMENTS)]
        if answers := ask_links(node, mapped | of_others, announced, asks_again=True):
            node.facts[LINK_ANSWERS] = answers
    return [LinkAnswer(*fields) for fields in node.facts.get(LINK_ANSWERS, ())]


def _announced_anywhere(node: NodeState, comparison: Comparison) -> list[str]:
    """Return the floating IPs that the mappings announce on any node, if this node is one of those that ask."""
    params, objects = comparison.params, comparison.objects or ()
    if not isinstance(params, FloatingIPOptions):
        return []
    # The comparison of the module reports invalid mappings.
    texts = (str(raw.get("external")) for raw in mappings_among(list(params.mappings or ())) if raw.get("announce"))
    addresses = [parse_address(text).text for text in texts if family_of(text)]
    nodes = sum(item.get("kind") == "Node" for item in mappings_among(list(objects))) if addresses else 0
    if nodes > _ASKING_NODES and zlib.crc32(own_node_name(node, params, objects).encode()) % nodes >= _ASKING_NODES:
        return []
    return addresses


def _findings(answer: LinkAnswer) -> Iterator[Finding]:
    subject = [answer.address]
    if answer.error:
        yield NOT_DIAGNOSED.finding(answer.error, subject)
    elif answer.will_announce and answer.others:
        macs = ", ".join(answer.others)
        yield CONTESTED.finding(f"{macs} also answers for the address on {answer.link}", subject)
    elif not answer.will_announce and answer.others == []:
        yield (ONLY_ROUTED if answer.is_routed else UNANSWERED).finding(
            f"the floating IP needs a route to this node: {answer.silence}", subject)
