# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Joins the sightings of all nodes to the observed path of a connection, and finds the place of its loss."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from itertools import takewhile
from typing import NamedTuple

from ....module_utils.messages import first_names
from ....module_utils.probes.model import (
    ICMP_ERROR,
    INTO_VPN,
    REPLY,
    REQUEST,
    RESET,
    TO_NETWORK,
    TO_POD,
    LossCause,
    Prediction,
    Sighting,
    WatchReport,
)
from ....module_utils.sender.attempts import UDP, Attempt, AttemptOutcome, Connection
from ....module_utils.text_enum import TextEnum

_REQUEST_LOST = "the request is lost"


class Place(TextEnum):
    """Where a packet was lost."""

    IN_NODE = "in node"
    BETWEEN = "between nodes"
    IN_POD = "in pod"
    #: After the last node that was watched.
    BEYOND = "beyond"
    #: No node has seen the request.
    UNSEEN = "unseen"


class ObservedStep(NamedTuple):
    """A sighting on a node or in one of its pods."""

    node: str
    seen: Sighting

    @property
    def host(self) -> str:
        """The node, or the pod."""
        return f"pod {self.seen.pod}" if self.seen.pod else self.node

    @property
    def addresses(self) -> str:
        """Source and destination, with the server's port and the addresses of a tunnel."""
        seen = self.seen
        source, destination = seen.source, Connection("", seen.destination, seen.destination_port).target
        if seen.kind != REQUEST:
            source, destination = Connection("", seen.source, seen.source_port).target, seen.destination
        outer = f" in {seen.outer_source} > {seen.outer_destination}" if seen.outer_source else ""
        return f"{source} > {destination}{outer}"


class Loss(NamedTuple):
    """The place at which a packet was seen last."""

    place: Place
    node: str
    #: The other node for ``BETWEEN``, and for ``BEYOND`` if it is known. The address of the pod for ``IN_POD``.
    other: str
    #: A sentence without its full stop.
    text: str
    in_reply: bool = False
    #: What else was seen there, such as an ARP request without a reply.
    signs: tuple[str, ...] = ()
    #: The pod whose rules, routes and counters can have the cause; empty for those of the node.
    pod: str = ""
    #: Whether the connection uses a tunnel, and the lost packet was not seen to leave it.
    has_tunnel: bool = False
    #: Whether the request was seen on the node or in the pod that has its destination.
    is_at_destination: bool = False
    #: Whether the packet is for a pod that answers no ARP request of its node.
    has_silent_pod: bool = False
    #: Whether a reset has come back, which shows that the way works in both directions.
    is_refused: bool = False
    #: For these two, see ``LostPacket``.
    is_stray: bool = False
    is_misaddressed: bool = False
    #: What the node or pod should do with the connection as it has arrived there, and why it was lost.
    prediction: Prediction | None = None
    cause: LossCause | None = None

    def explained(self, cause: LossCause | None, prediction: Prediction | None) -> Loss:
        """Return the loss with its cause. Sightings do not show whether a server has got a request or has replied."""
        is_of_reply = bool(cause and cause.is_certain and cause.in_reply) and self.text.startswith(_REQUEST_LOST)
        text = f"the reply is lost{self.text.removeprefix(_REQUEST_LOST)}" if is_of_reply else self.text
        return self._replace(text=text, cause=cause, prediction=prediction)

    @property
    def certain_cause(self) -> LossCause | None:
        """The cause, unless it is only a candidate."""
        return self.cause if self.cause and self.cause.is_certain else None

    @property
    def nodes(self) -> list[str]:
        """The nodes whose state can have the cause."""
        return [self.node, self.other] if self.place in (Place.BETWEEN, Place.BEYOND) and self.other else [self.node]


class ObservedPath(NamedTuple):
    """What became of one connection."""

    #: Empty for a client outside the cluster.
    node: str
    attempt: Attempt
    request: Sequence[ObservedStep]
    reply: Sequence[ObservedStep]
    #: None if it has not failed.
    loss: Loss | None
    #: False for a client outside that has set no tag. Its packets are recognised only while they have its address.
    is_tagged: bool = True

    @property
    def last_step(self) -> ObservedStep | None:
        """The last sighting of the packet that was lost; None if it was not seen at all."""
        return next(reversed(self.reply if self.loss and self.loss.in_reply else self.request), None)

    @property
    def target(self) -> str:
        """Address and port to which the request was going when it was seen last."""
        if not self.request:
            return self.attempt.connection.target
        return Connection("", self.request[-1].seen.destination, self.request[-1].seen.destination_port).target


class Observation:
    """The reports of the nodes that have watched. ``node_of`` returns the node of any address of a pod or node."""

    def __init__(self, reports: Mapping[str, WatchReport], node_of: Callable[[str], str]) -> None:
        self._reports, self._node_of = reports, node_of
        self.by_tag: dict[int, list[ObservedStep]] = {}
        for node, report in reports.items():
            for seen in report.sightings:
                self.by_tag.setdefault(seen.tag, []).append(ObservedStep(node, seen))

    def path_of(self, tag: int, node: str, attempt: Attempt) -> ObservedPath:
        """Return the path of a connection that a node or its pod has opened."""
        steps = self.by_tag.get(tag, [])
        path = ObservedPath(node, attempt, _in_order(steps, [REQUEST]), _in_order(steps, [REPLY, RESET]), None,
                            is_tagged=bool(tag))
        if attempt.outcome in (AttemptOutcome.ANSWERED, AttemptOutcome.SERVER_FAILURE, AttemptOutcome.INTERCEPTED):
            return path
        loss = self._loss(path)
        if attempt.outcome == AttemptOutcome.IGNORED and not path.reply and self._may_have_arrived(path, loss):
            # A UDP server need not answer.
            return path
        path = path._replace(loss=loss)
        last = path.last_step
        report = self._reports.get(loss.node)
        destination = last.seen.destination if last else ""
        return path._replace(loss=loss._replace(
            signs=tuple(dict.fromkeys(self._signs(path, loss, steps))),
            has_tunnel=any(step.seen.outer_source for step in steps) and not _is_decapsulated(path),
            is_at_destination=bool(last and report and not loss.in_reply
                                   and destination in (last.seen.pod, *report.addresses)),
            has_silent_pod=bool(report and loss.place == Place.IN_NODE and destination in report.pods
                                and any(asked.address == destination for asked in report.unanswered)),
            is_misaddressed=bool(_misaddressed(path.last_step, loss, steps))))

    def path_of_client(self, tag: int, connection: Connection) -> ObservedPath:
        """Return the path of a client outside the cluster. It has worked if a reply has left for the client."""
        steps = self.by_tag.get(tag, [])
        replies = _in_order(steps, [REPLY, RESET])
        has_left = [step.seen.kind for step in replies if step.seen.exit in (TO_NETWORK, INTO_VPN)
                    and not step.seen.outer_source and step.seen.source == connection.address
                    and step.seen.source_port == connection.port]
        if REPLY in has_left:
            outcome, text = AttemptOutcome.ANSWERED, "a reply has left for the client"
        elif has_left:
            outcome, text = AttemptOutcome.REFUSED, "connection refused"
        else:
            may_ignore = connection.protocol == UDP and not any(step.seen.kind == ICMP_ERROR for step in steps)
            outcome, text = AttemptOutcome.IGNORED if may_ignore else AttemptOutcome.NO_REPLY, "no reply has left"
        return self.path_of(tag, "", Attempt(connection, outcome, text))

    def _may_have_arrived(self, path: ObservedPath, loss: Loss) -> bool:
        if loss.place == Place.BEYOND or not path.request:
            return loss.place == Place.BEYOND
        last = path.request[-1]
        return loss.place == Place.IN_POD or last.seen.destination in self._reports[last.node].addresses

    def _loss(self, path: ObservedPath) -> Loss:
        if not path.request:
            return self._at_source(path)
        # A reset comes from the place that the request has reached.
        is_refused = path.attempt.outcome == AttemptOutcome.REFUSED
        in_reply = bool(path.reply) and not is_refused
        last = _last_of_host(path.reply if in_reply else path.request)
        place, other, where = self._place_after(last, is_refused)
        if not path.is_tagged and place == Place.IN_NODE and not in_reply:
            place, where = Place.BEYOND, f"within {last.node} or behind it. Only the printed command shows more"
        what = "the request is refused" if is_refused else f"{_missing_packet(last.seen, place)} is lost"
        return Loss(place, last.node, other, f"{what} {where}", in_reply,
                    pod="" if place == Place.IN_NODE else last.seen.pod, is_stray=self._is_stray(last.seen),
                    is_refused=is_refused)

    def _is_stray(self, seen: Sighting) -> bool:
        """Return whether a packet for a watched pod leaves as it is, for another host than the pod's node."""
        owners = [node for node, report in self._reports.items() if seen.destination in report.pods]
        if not owners or seen.exit not in (TO_NETWORK, INTO_VPN) or seen.outer_source:
            return False
        return seen.next_hop not in self._reports[owners[0]].addresses

    def _at_source(self, path: ObservedPath) -> Loss:
        source, report = path.attempt.connection.source, self._reports.get(path.node)
        if report is None:
            return Loss(Place.UNSEEN, path.node, "", f"the request was not seen on {first_names(list(self._reports))}")
        if source in report.pods:
            return Loss(Place.IN_POD, path.node, source, f"the request does not leave the pod {source} on {path.node}",
                        pod=source)
        return Loss(Place.IN_NODE, path.node, "", f"the request is lost within {path.node}, before any interface")

    def _place_after(self, last: ObservedStep, is_refused: bool) -> tuple[Place, str, str]:
        """Return ``place`` and ``other`` of a loss, and the words for them."""
        node, seen = last
        it = "the request" if seen.kind == REQUEST and not is_refused else "it"
        if seen.pod and not seen.is_outgoing:
            return Place.IN_POD, seen.pod, f"in the pod {seen.pod} on {node}"
        if seen.pod and seen.exit:
            return Place.BEYOND, "", f"after {it} leaves the pod {seen.pod} on {seen.link}, past the rules of {node}"
        if seen.pod:
            return Place.IN_NODE, "", f"within {node}, after it has left the pod {seen.pod}"
        # If the watched pod has not seen a request that is refused, another one has got it.
        if seen.exit == TO_POD and (is_refused or seen.destination not in self._reports[node].pods):
            return Place.IN_POD, seen.destination, f"behind {seen.link} of {node}, where {seen.destination} should be"
        if seen.exit not in (TO_NETWORK, INTO_VPN):
            verb = "enters" if seen.is_outgoing else "arrives on"
            return Place.IN_NODE, "", f"within {node}, after it {verb} {seen.link}"
        return self._place_outside(last, it)

    def _place_outside(self, last: ObservedStep, it: str) -> tuple[Place, str, str]:
        node, seen = last
        destination = seen.outer_destination or seen.destination
        owners = (self._owner(address) for address in (seen.next_hop, destination))
        other = next((owner for owner in owners if owner not in ("", node)), "")
        if other in self._reports:
            return Place.BETWEEN, other, f"between {node} and {other}"
        unwatched = f". {other} was not watched" if other else ""
        return Place.BEYOND, other, f"after {it} leaves {node} on {seen.link} for {destination}{unwatched}"

    def _owner(self, address: str) -> str:
        owners = [node for node, report in self._reports.items() if address in (*report.addresses, *report.pods)]
        return owners[0] if len(owners) == 1 else self._node_of(address)

    def _signs(self, path: ObservedPath, loss: Loss, steps: Sequence[ObservedStep]) -> Iterator[str]:
        yield from self._unanswered(path, loss)
        for step in _in_order(steps, [ICMP_ERROR])[:1]:
            yield f"ICMP {step.seen.detail} from {step.seen.source}"
        for step in _misaddressed(path.last_step, loss, steps):
            yield f"it arrives on {step.seen.link} of {step.host} with the MAC address of another host"
        if path.last_step:
            seen = path.last_step.seen
            if seen.exit == INTO_VPN:
                yield f"{seen.link} hides the packet, so either node can also have dropped its outer packet"
            elif seen.exit == TO_NETWORK and seen.next_hop != seen.destination and not self._owner(seen.next_hop):
                yield f"its next hop is {seen.next_hop}, which is not a node"
            if seen.program:
                yield f"{seen.program} of {seen.link} can hide the next step"
        for node in filter(self._reports.__contains__, loss.nodes):
            yield from (f"{hidden} can hide steps on {node}" for hidden in self._reports[node].hidden)

    def _unanswered(self, path: ObservedPath, loss: Loss) -> Iterator[str]:
        """Yield the ARP requests without a reply that the host at the place of a loss has sent."""
        connection = path.attempt.connection
        if loss.place == Place.UNSEEN:
            # Only the node that answers sees the reply.
            if all(any(asked.address == connection.address for asked in report.unanswered)
                   for report in self._reports.values()):
                yield f"no node that was watched answers ARP or neighbour solicitations for {connection.address}"
            return
        report = self._reports[loss.node]
        for asked in report.unanswered:
            is_of_pod = loss.place == Place.IN_POD and asked.pod == loss.other and asked.sender not in report.addresses
            if is_of_pod or (loss.place == Place.IN_NODE and asked.sender in ("", *report.addresses)):
                reply = "neighbour advertisement" if ":" in asked.address else "ARP reply"
                yield f"no {reply} for {asked.address} ({asked.pod or loss.node} {asked.link})"


def _missing_packet(last: Sighting, place: Place) -> str:
    if last.kind != REQUEST:
        return "the reply"
    # Nothing has watched the rest of the way, and a reply can take another one.
    is_unwatched = place == Place.BEYOND or (place == Place.IN_POD and not last.pod)
    return "the request or its reply" if is_unwatched else "the request"


def _is_decapsulated(path: ObservedPath) -> bool:
    """Return whether the lost packet has come out of the last tunnel that it was seen in."""
    steps = [step.seen for step in (path.reply if path.loss and path.loss.in_reply else path.request)]
    return any(seen.outer_source for seen in steps) and not steps[-1].outer_source


def _last_of_host(steps: Sequence[ObservedStep]) -> ObservedStep:
    """Return the last step. A frame from a pod's macvlan also passes its parent, but not the node's rules."""
    leaving = takewhile(lambda step: step.seen.is_outgoing, reversed(steps))
    return next((step for step in leaving if step.seen.pod and step.seen.exit), steps[-1])


def _misaddressed(last: ObservedStep | None, loss: Loss, steps: Sequence[ObservedStep]) -> list[ObservedStep]:
    """Return where a lost packet has arrived with a wrong MAC address."""
    return [step for step in steps if last and step.seen.is_misaddressed and step.node in loss.nodes
            and step.seen.kind == last.seen.kind and step.seen.ttl <= last.seen.ttl
            and step.seen.pod in ("", last.seen.destination)]


def _in_order(steps: Iterable[ObservedStep], kinds: Collection[str]) -> list[ObservedStep]:
    """Return the steps of one direction. The clocks of nodes differ, so the TTL tells the order among them."""
    visits: dict[tuple[str, int], list[ObservedStep]] = {}
    for step in steps:
        if step.seen.kind in kinds and not step.seen.is_misaddressed:
            visits.setdefault((step.node, step.seen.ttl), []).append(step)
    # A packet leaves one node with the TTL with which it arrives at the next.
    ordered = sorted(visits.values(), key=lambda visit: (
        -visit[0].seen.ttl, not any(step.seen.exit in (TO_NETWORK, INTO_VPN) for step in visit)))
    return [step for visit in ordered for step in _without_copies(visit)]


def _without_copies(visit: Sequence[ObservedStep]) -> list[ObservedStep]:
    """Leave out what a bridge has flooded to other ports after the packet had reached its pod."""
    for position, step in enumerate(visit):
        if step.seen.pod == step.seen.destination and not step.seen.is_outgoing:
            return list(visit[:position + 1])
    return list(visit)


def step_lines(path: ObservedPath) -> list[str]:
    """Return one line for each step, in columns."""
    rows = dict.fromkeys((step.seen.kind, "pod" if step.seen.pod else step.node,
                          "out" if step.seen.is_outgoing else "in", step.seen.link, step.addresses)
                         for step in (*path.request, *path.reply))
    widths = [max(map(len, column)) for column in zip(*rows)]
    return [" ".join(map(str.ljust, row, widths)).rstrip() for row in rows]
