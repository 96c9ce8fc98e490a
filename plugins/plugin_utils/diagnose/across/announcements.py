# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the floating IPs that a node announces, and for which the other nodes get no answer."""

from __future__ import annotations

from collections.abc import Iterator

from ....module_utils.announcements.fleet_answers import AnnouncementSummary, unheard
from ....module_utils.audit.link_answers import TOPIC
from ....module_utils.finding import BROKEN, Code, Finding
from ....module_utils.messages import first_names
from .check import AcrossCheck, Summaries

NOT_HEARD = Code(
    "announcement-not-heard", BROKEN, "the node announces a floating IP, but other nodes of its subnet get no answer",
    "Check that the node forwards on that link, and that neither its rules nor the switch drop ARP or ICMPv6 for the "
    "address")


def _run(summaries: Summaries) -> Iterator[tuple[str, Finding]]:
    nodes = summaries.facts(TOPIC, "", lambda fields: AnnouncementSummary(*fields))
    for node, address, asking in unheard(nodes):
        yield node, NOT_HEARD.finding(
            f"the node announces the floating IP, but no answer reaches {first_names(asking)}", [address])


CHECK = AcrossCheck("announcements", _run)
