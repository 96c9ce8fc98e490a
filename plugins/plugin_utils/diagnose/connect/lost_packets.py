# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells the node of a loss how the connection has arrived there, so that it can trace it again."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import groupby, takewhile

from ....module_utils.probes.model import REQUEST, LostPacket, Sighting
from .observed import Loss, ObservedPath, ObservedStep, Place


def lost_packet(path: ObservedPath, loss: Loss) -> LostPacket | None:
    """Return None if no node has had the packet, or if it may have gone on unrecognised."""
    connection, last = path.attempt.connection, path.last_step
    if loss.place == Place.UNSEEN or not path.is_tagged:
        return None
    if last is None:
        unsent = Sighting(0, REQUEST, "" if loss.pod else connection.source, 0, connection.address, connection.port, 0,
                          pod=loss.pod)
        return LostPacket(unsent, unsent, connection.protocol)
    request = _visit(path.request, loss)
    # Without a step here, the packet has left a pod, and its node has not seen it.
    steps = request or _visit(path.reply, loss) or [last.seen._replace(pod=loss.pod, link="", is_outgoing=False)]
    seen_last = _visit(path.reply if loss.in_reply else path.request, loss) or [last.seen]
    leaving = [seen.destination for seen in request if seen.is_outgoing and not loss.pod]
    return LostPacket(steps[0]._replace(link=_arrival_link(steps)), seen_last[-1], connection.protocol,
                      next(reversed(leaving), ""), loss.is_stray, loss.is_misaddressed)


def _visit(steps: Sequence[ObservedStep], loss: Loss) -> list[Sighting]:
    """Return the sightings in the node or pod of a loss. If the packet came twice, those of the second time."""
    visits = [list(visit) for node, visit in groupby(steps, key=lambda step: step.node) if node == loss.node]
    return [step.seen for visit in visits[-1:] for step in visit if step.seen.pod == loss.pod]


def _arrival_link(steps: Sequence[Sighting]) -> str:
    """Return the highest link on which a packet has arrived; empty if it starts here, or was still in its tunnel."""
    arriving = list(takewhile(lambda seen: not seen.is_outgoing, steps))
    return arriving[-1].link if arriving and not arriving[-1].outer_source else ""
