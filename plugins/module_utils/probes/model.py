# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the controller asks a node to send or to check, and what the node returns."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ..sender.attempts import Attempt, AttemptOutcome, Connection
from ..text_enum import TextEnum

#: How often a name is looked up, or a connection is opened, before it counts as working. A fault that hits a quarter
#: of them is missed with a chance below 0.5 %.
TRIES = 20
#: The seconds over which ``explain`` spreads them. Sent at once, they would all miss an outage that comes in bursts.
SERIES_SECONDS = 4.0

#: Kinds of packets that a watcher sees.
REQUEST, REPLY, RESET, ICMP_ERROR = "request", "reply", "reset", "ICMP"
#: Where a link leads. ``INTO_VPN``: the packet goes on in a form that no watcher recognises.
TO_POD, TO_NETWORK, INTO_VPN = "pod", "network", "vpn"


class Expectation(TextEnum):
    """What a node expects of a connection."""

    PASSES = "passes"
    #: By a network policy.
    DENIED = "denied"
    STOPPED = "stopped"
    DIVERTED = "diverted"
    #: The node cannot tell.
    OPEN = "open"


class SizeOutcome(TextEnum):
    """What became of full-sized packets."""

    FITS = "fits"
    #: "Packet too big" came back, and the size that it named passes.
    REDUCED = "reduced"
    VANISHED = "vanished"
    NO_ECHO = "no echo"


#: The outcomes that prove the path, and the failures. The others prove nothing.
ARRIVED = (AttemptOutcome.ANSWERED, AttemptOutcome.REFUSED, AttemptOutcome.SERVER_FAILURE)
LOST = (AttemptOutcome.NO_REPLY, AttemptOutcome.REJECTED)


class Sizes(NamedTuple):
    """What echo requests tell about large packets. Sizes are in bytes, with the IP header."""

    outcome: SizeOutcome
    #: The MTU of the source, or the size that has vanished.
    mtu: int = 0
    #: The largest size that was answered.
    largest: int = 0


class LossCause(NamedTuple):
    """Why a real packet was lost."""

    #: The name of a code; empty for a counter.
    code: str
    text: str
    fix: str
    #: False if it fits the place of the loss, but nothing shows that it has hit this packet.
    is_certain: bool = True
    #: The name of the kernel's counter that is the evidence.
    counter: str = ""
    #: See ``Cause``.
    in_reply: bool = False
    commands: tuple[str, ...] = ()


class Prediction(NamedTuple):
    """What the rules and routes of one node do with a connection."""

    connection: Connection
    outcome: Expectation
    #: For people; empty if it passes.
    reason: str = ""
    #: The source address with which the request leaves the node.
    seen_source: str = ""
    #: It is open because a rule stops some of the packets, such as those above a size.
    is_conditional: bool = False
    #: Only for a ``LostPacket``: the links through which it certainly has to leave, and why it was lost.
    next_links: tuple[str, ...] = ()
    cause: LossCause | None = None


class Trial(NamedTuple):
    """Connections that are tried one after the other, until one arrives. The trials of a node run at the same time."""

    connections: Sequence[Connection]
    #: Whether to send full-sized packets, too.
    with_sizes: bool = False
    #: The connections go to a cluster IP, and only one is tried: from a pod, or from the node itself.
    is_for_service: bool = False
    from_node: bool = False
    #: The address of a pod that is not used as a source.
    other_than: str = ""


class TrialResult(NamedTuple):
    """The result of a trial. Sizes belong to the last attempt."""

    attempts: Sequence[Attempt]
    predictions: Sequence[Prediction] = ()
    sizes: Sizes | None = None
    #: Why nothing could be tried.
    problem: str = ""
    #: Each connection of a pod that was lost, also if a later one has arrived.
    failed: Sequence[Prediction] = ()

    @classmethod
    def from_json(cls, values: Sequence[Any]) -> TrialResult:
        """Convert the result as JSON has it."""
        attempts, predictions, sizes, problem, failed = values
        return cls([Attempt(Connection(*connection), AttemptOutcome(outcome), *rest)
                    for connection, outcome, *rest in attempts],
                   _predictions(predictions), sizes and Sizes(SizeOutcome(sizes[0]), *sizes[1:]), problem,
                   _predictions(failed))


class Sighting(NamedTuple):
    """One interface has seen a packet of a tagged connection."""

    #: See ``tags.py``. It is 0 for the packets of a client outside the cluster that has set none.
    tag: int
    #: ``REQUEST``, ``REPLY``, ``RESET`` or ``ICMP_ERROR``.
    kind: str
    source: str
    source_port: int
    destination: str
    destination_port: int
    ttl: int
    #: Those of a tunnel.
    outer_source: str = ""
    outer_destination: str = ""
    #: What an ICMP error says.
    detail: str = ""
    #: The address of the pod that has the interface; empty for the node.
    pod: str = ""
    link: str = ""
    is_outgoing: bool = False
    #: The frame has the MAC address of another host, so the kernel discards it.
    is_misaddressed: bool = False
    #: For an outgoing packet of the node: ``TO_POD``, ``TO_NETWORK`` or ``INTO_VPN``. Empty if a link below follows.
    exit: str = ""
    #: The gateway of its route, or else its destination.
    next_hop: str = ""
    #: A program on the link, such as one of XDP or tc.
    program: str = ""
    #: The UDP port of the tunnel; 0 for IP in IP.
    outer_port: int = 0
    #: Seconds on the clock of its node.
    time: float = 0


class LostPacket(NamedTuple):
    """What was seen of a connection in the node or pod that has had its last packet."""

    #: Its first packet there. The link is the one on which it has met the rules; empty if that was not seen.
    first: Sighting
    last: Sighting
    protocol: str
    #: The destination with which the request has left; empty if it has not.
    target: str = ""
    #: The last packet is for a pod whose node has watched, but it has left for another host.
    is_stray: bool = False
    #: The next host has got it with a wrong MAC address.
    is_misaddressed: bool = False


class DropCounter(NamedTuple):
    """A counter of the kernel. ``counter_names.py`` has the names."""

    #: The address of the pod whose namespace has it; empty for the node.
    pod: str
    name: str
    #: Empty for a counter of the whole namespace.
    link: str = ""
    #: Its kind, such as ``tbf``.
    queue: str = ""


class Interval(NamedTuple):
    """The time between two readings of the counters, and by how much they have risen."""

    start: float
    end: float
    rises: Sequence[tuple[DropCounter, int]]


class Solicitation(NamedTuple):
    """An ARP request or a neighbour solicitation."""

    address: str
    #: Empty if the node's own table has the address as unresolved.
    sender: str
    pod: str
    link: str


class WatchOrder(NamedTuple):
    """Tells a node to watch for packets."""

    #: What all tags of one run begin with. A later request fetches the report by ``name``.
    prefix: int
    name: str
    #: The pods with these addresses are watched, too, and so is ARP for them and their gateways.
    addresses: Sequence[str]
    #: After this time, the watcher ends by itself.
    seconds: float
    #: The address of a client outside the cluster, and the ports at which its packets count without a tag.
    client: str = ""
    ports: Sequence[int] = ()
    #: Whether to read the kernel's drop counters, too.
    counts: bool = False


class WatchReport(NamedTuple):
    """What a node has seen, in order."""

    sightings: Sequence[Sighting]
    unanswered: Sequence[Solicitation]
    #: The addresses of the pods that were watched, and those of the node.
    pods: Sequence[str]
    addresses: Sequence[str]
    #: What can pass packets on unseen, such as ``the eBPF programs of Cilium``.
    hidden: Sequence[str]
    #: The packets that have passed the kernel's filter, and the CPU time of the watcher.
    received: int
    cpu_seconds: float
    #: The tags of datagrams whose replies may have passed before the watcher knew their ports.
    late_tags: Sequence[int] = ()
    #: The times of all sightings, also of repeated ones. With ``WatchOrder.counts``, the readings of the counters.
    moments: Sequence[float] = ()
    intervals: Sequence[Interval] = ()

    @classmethod
    def from_json(cls, values: Sequence[Any]) -> WatchReport:
        """Convert the report as JSON has it."""
        sightings, unanswered, *more, intervals = values
        report = cls([Sighting(*row) for row in sightings], [Solicitation(*row) for row in unanswered], *more)
        return report._replace(intervals=[Interval(start, end, [(DropCounter(*key), rise) for key, rise in rises])
                                          for start, end, rises in intervals])


class NameQuery(NamedTuple):
    """Asks for the addresses that a name has for a pod, or for a process on the node."""

    name: str
    #: The address of the pod; empty for the network of the node.
    source: str
    #: What the kubelet gives to pods by default. They count if the pod's own ``resolv.conf`` cannot be read.
    cluster_servers: Sequence[str] = ()
    cluster_domains: Sequence[str] = ()


class Resolution(NamedTuple):
    """The result of a ``NameQuery``."""

    addresses: Sequence[str]
    #: The name that has them, with its search domain. Empty if they are from ``/etc/hosts``.
    full_name: str = ""
    servers: Sequence[str] = ()
    search: Sequence[str] = ()
    #: Whether the settings are the kubelet's defaults.
    is_assumed: bool = False
    #: Why there is no address: the last reply, such as ``NXDOMAIN``. Empty if no server has replied.
    error: str = ""
    #: The other addresses that the name has without the search domain, and whether that domain has any name.
    hidden: Sequence[str] = ()
    is_wildcard: bool = False
    #: For each of the ``TRIES`` that has got no address: the name that has failed, and its ``error``.
    failures: Sequence[Sequence[str]] = ()
    #: Whether the first lookups have worked, and all later ones have failed.
    has_stopped: bool = False


class ProbeRequest(NamedTuple):
    """What one node has to do. Its size does not grow with the cluster."""

    trials: Sequence[Trial] = ()
    #: Connections from other nodes to pods of this one. They are traced, and the node itself tries each destination.
    incoming: Sequence[Connection] = ()
    #: A namespace with an address in these networks is a pod of the node. Without them, all sources are given, and
    #: no trial is traced.
    pod_networks: Sequence[str] = ()
    #: Seconds to wait for a reply.
    seconds: float = 3
    #: Connections that are only traced.
    traced: Sequence[Connection] = ()
    #: The three steps of watching: start, open connections with these tags, and fetch the report with this name.
    watch: WatchOrder | None = None
    tagged: Sequence[tuple[int, Connection]] = ()
    fetch: str = ""
    #: Seconds from the first to the last of the tagged connections, or of the lookups for ``query``.
    duration: float = SERIES_SECONDS
    #: Packets that are traced as they were seen.
    lost: Sequence[LostPacket] = ()
    query: NameQuery | None = None
    #: The running Pods that the request is about: their UIDs, which can be empty, by address.
    uids: Mapping[str, str] = {}

    @classmethod
    def from_json(cls, values: Sequence[Any]) -> ProbeRequest:
        """Convert the request as JSON has it."""
        trials, incoming, pod_networks, seconds, traced, watch, tagged, fetch, duration, lost, query, uids = values
        return cls([Trial(_connections(connections), *more) for connections, *more in trials],
                   _connections(incoming), pod_networks, seconds, _connections(traced), watch and WatchOrder(*watch),
                   [(tag, Connection(*connection)) for tag, connection in tagged], fetch, duration,
                   [LostPacket(Sighting(*first), Sighting(*last), *more) for first, last, *more in lost],
                   query and NameQuery(*query), uids)


class ProbeResponse(NamedTuple):
    """What a node returns, in the order of the request."""

    #: Also for ``tagged``.
    trials: Sequence[TrialResult] = ()
    #: Also for ``traced`` and ``lost``.
    incoming: Sequence[Prediction] = ()
    #: The targets of ``incoming`` that do not answer their own node.
    dead: Sequence[str] = ()
    report: WatchReport | None = None
    resolution: Resolution | None = None

    @classmethod
    def from_json(cls, values: Sequence[Any]) -> ProbeResponse:
        """Convert the response as JSON has it."""
        trials, incoming, dead, report, resolution = values
        return cls(list(map(TrialResult.from_json, trials)), _predictions(incoming), dead,
                   report and WatchReport.from_json(report), resolution and Resolution(*resolution))


def _connections(values: Sequence[Any]) -> list[Connection]:
    return [Connection(*connection) for connection in values]


def _predictions(values: Sequence[Any]) -> list[Prediction]:
    return [Prediction(Connection(*connection), Expectation(outcome), reason, source, is_conditional, tuple(links),
                       cause and LossCause(*cause[:-1])._replace(commands=tuple(cause[-1])))
            for connection, outcome, reason, source, is_conditional, links, cause in values]
