# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the controller asks a node about expectations, and what it gets back.

Each travels as one JSON text with named fields, because Ansible spends time on each value of a result.
"""

from __future__ import annotations

import json
from collections.abc import Container, Mapping, Sequence
from typing import Any, NamedTuple

from ..text_enum import TextEnum
from ..trace.model.ranges import Ranges
from .expectation import Expectation
from .trials.records import EntryTargets, ExpectedTrial, Tally, TrialSet, TrialTarget

#: The key of the ``NodePaths`` in an outlook.
EXPECTED = "expectations"
#: The key of the number of entries whose real connections can begin on the node, or enter it from outside.
TRIABLE = "triable"
#: What has translated a connection.
BY_SERVICE, BY_FLOATING_IP = "the Service", "the floating IP"


class RequestedEntry(NamedTuple):
    """An expectation, and what the inventory says about its key ``via``."""

    expectation: Expectation
    is_selected: bool = True
    #: The other hosts that it selects.
    other_hosts: Sequence[str] = ()
    #: Its names that are neither hosts nor groups. They can still be Nodes.
    unknown_names: Sequence[str] = ()


class ExpectationRequest(NamedTuple):
    """The expectations of one host, and what only the controller knows."""

    entries: Sequence[RequestedEntry]
    #: What the host may be called in the cluster, the most likely name first.
    node_names: Sequence[str]
    #: The node by address, for the pods of this node and for those that the entries name.
    pods: Mapping[str, str] = {}
    #: See ``Viewpoint``.
    named_pods: Mapping[str, Sequence[str]] = {}
    has_all_pods: bool = False
    #: The sysctls that the run sets to 1.
    sysctls: Sequence[str] = ()
    #: False if another role or other tags write a part of the node's rules.
    has_all_modules: bool = True
    #: Whether the node is to have no rules. Only what the removal breaks is then of interest.
    is_retired: bool = False
    #: The entries that only other hosts have. Their connections can end on this one.
    of_other_hosts: Sequence[Expectation] = ()
    #: The addresses in mappings and entries of which the objects show that no pod has them.
    without_pods: Sequence[str] = ()
    #: The pods that stand for all pods of the node. None: any that routes or objects show, or else a future one.
    clients: Sequence[str] | None = None
    #: The pods that the objects have on the node, and that are known to be gone. No link is assumed to come for them.
    ended_pods: Sequence[str] = ()
    #: The fields of a ``SelectedPod`` for the clients of entries that need running pods.
    named_clients: Sequence[Sequence[Any]] = ()
    #: The sources that end with ``*``, and for which the export has the namespace or a pod, even one that has ended.
    known_patterns: Sequence[str] = ()

    @property
    def all_entries(self) -> list[RequestedEntry]:
        """The host's own entries, and those of other hosts."""
        return [*self.entries, *(RequestedEntry(entry, is_selected=False, other_hosts=entry.via)
                                 for entry in self.of_other_hosts)]

    def node_among(self, nodes: Container[str], hostname: str) -> str:
        """Return what the host is called in a cluster with these Nodes."""
        return next((name for name in (*self.node_names, hostname) if name in nodes), self.node_names[:2][-1])

    def as_argument(self, module: str, options: Mapping[str, Any]) -> dict[str, Any]:
        """Return the argument of an outlook. ``module``: the one whose ``options`` have the objects of the cluster."""
        return {"request": as_json(self), "module": module, "options": options}


def module_with_objects(runs: Mapping[str, Mapping[str, Any]]) -> str:
    """Return the module in whose objects the names of expectations are looked up. ``runs``: the options of each."""
    return next((name for name, options in runs.items() if options.get("cluster") or "services" in options),
                next(iter(runs)))


class Fate(TextEnum):
    """What happens to a connection, whatever is expected."""

    PASSES = "passes"
    #: The request is dropped or rejected.
    BLOCKED = "blocked"
    #: The request passes, but a later packet does not.
    UNANSWERED = "unanswered"
    #: Nothing stops the request, but it does not get to its destination.
    ASTRAY = "astray"
    UNKNOWN = "unknown"


class Handover(NamedTuple):
    """Packets as they leave a node for other hosts."""

    link: str
    #: The node's address on that link.
    own_address: str
    port: int
    #: The Node of each of ``Way.receivers``; empty if the objects show none.
    nodes: Sequence[str]
    #: Empty if the source is kept.
    new_source: Ranges = ()
    has_gateway: bool = False
    #: What happens if the reply arrives on another link, which is their ``reply_link``.
    detours: Sequence[Way] = ()


class Way(NamedTuple):
    """What one node does with some of the connections that enter it."""

    fate: str
    #: Why they do not pass.
    reason: str = ""
    #: Something that cannot be evaluated, and on which this way depends.
    condition: str = ""
    #: As they enter the node.
    sources: Ranges = ()
    destinations: Ranges = ()
    #: Addresses that stand for all to which they go on.
    receivers: Sequence[str] = ()
    #: What translates the destination; empty if nothing does.
    translated_by: str = ""
    is_masqueraded: bool = False
    #: Why they are masqueraded, or why not.
    source_reason: str = ""
    #: Whether they are for a process of the node, and whether one listens now.
    is_local: bool = False
    has_listener: bool = False
    #: Whether they go back, untranslated, to where they came from.
    is_sent_back: bool = False
    #: All addresses that they are translated or handed over to, also if they do not arrive there.
    endpoints: Ranges = ()
    #: Whether the objects have their pod on this node, and the node shows that it has none.
    lacks_pod: bool = False
    #: Whether the time limit has prevented the trace.
    is_late: bool = False
    reply_link: str = ""
    handover: Handover | None = None
    #: The source that a rule gives them; empty if it is kept.
    new_source: Ranges = ()


class BothSides(NamedTuple):
    """The ways of some packets with the old rules, and with those that the run leaves."""

    after: Sequence[Way] = ()
    #: None if they are the same.
    before: Sequence[Way] | None = None

    @classmethod
    def of(cls, before: Sequence[Way], after: Sequence[Way]) -> BothSides:
        """Return both, without repeating equal ways."""
        return cls(after, None if before == after else before)

    def ways(self, is_after: bool) -> Sequence[Way]:
        """Return those of one side."""
        return self.after if is_after or self.before is None else self.before


class Start(NamedTuple):
    """A connection of an expectation on its first node. See ``ExpectedConnection`` for the fields that both have."""

    label: str
    sides: BothSides
    address: str = ""
    protocol: str = ""
    client: str = ""
    source: str = ""
    receivers: Sequence[str] = ()
    needs_translation: bool = False
    arrives_anywhere: bool = False
    #: Whether its destination belongs to a Service or a floating IP, so that no process of a host can stand in.
    is_frontend: bool = False
    #: Whether the entry has not covered it on this node before the run, and whether only the old objects have it.
    is_new: bool = False
    has_vanished: bool = False
    served_by: Sequence[str] = ()
    is_cluster_ip: bool = False
    #: Why the objects have no endpoint for it; usually empty.
    missing_endpoints: str = ""
    #: Whether an EndpointSlice says so itself: it is empty, or the endpoints are not ready.
    is_unready: bool = False


class EntryProblem(NamedTuple):
    """Why the connections of an entry are not known."""

    reason: str
    is_certain: bool = True
    is_broken: bool = False
    #: Whether it is known to be older than the run.
    is_old: bool = True


class Presence(TextEnum):
    """What one source knows about a name."""

    FOUND = "found"
    ABSENT = "absent"
    UNKNOWN = "unknown"


class NameAnswer(NamedTuple):
    """What one node has found out about a name in an expectation."""

    name: str
    #: What to say if it does not exist.
    reason: str
    in_objects: str
    #: ``ABSENT`` says only that this node does not have it.
    on_node: str = Presence.UNKNOWN


class Target(NamedTuple):
    """Addresses of one family, with one port."""

    addresses: Sequence[str]
    protocol: str
    port: int


class EntryPaths(NamedTuple):
    """The part of one node in one expectation."""

    expectation: Expectation
    starts: Sequence[Start] = ()
    problems: Sequence[EntryProblem] = ()
    #: Whether the old objects lack what it names.
    was_unresolved: bool = False
    #: What other nodes must reach on this one.
    served: Sequence[Target] = ()
    names: Sequence[NameAnswer] = ()
    #: False if only other hosts have the entry.
    is_own: bool = True


class Arrival(NamedTuple):
    """What a node does with the connections that other nodes send to one of its links, for all sources."""

    target: Target
    link: str
    sides: BothSides


class OuterLink(NamedTuple):
    """A link to other hosts, in one family."""

    name: str
    family: str
    addresses: Sequence[str]
    #: The addresses whose route uses it.
    behind: Ranges
    #: Names a tunnel in the same way at both ends; empty for an uplink.
    channel: str = ""
    #: The family of a tunnel's own packets, and their ways to and from its peers.
    outer_family: str = ""
    sent: BothSides = BothSides()
    received: BothSides = BothSides()


class NodePaths(NamedTuple):
    """The answer of one node."""

    entries: Sequence[EntryPaths]
    node: str = ""
    addresses: Sequence[str] = ()
    links: Sequence[OuterLink] = ()
    arrivals: Sequence[Arrival] = ()
    #: The number of Nodes in the cluster; 0 if the objects have none.
    node_count: int = 0
    is_first_write: bool = False
    #: The floating IPs that lose their rule because their pod has left the node.
    released: Sequence[str] = ()
    is_retired: bool = False
    #: Name and address for the pods that the entries name, and that the node itself shows.
    own_pods: Sequence[Sequence[str]] = ()


_TYPE = "@"
_TYPES: dict[str, Any] = {record.__name__: record for record in (
    Expectation, RequestedEntry, ExpectationRequest, Handover, Way, BothSides, Start, EntryProblem, Target, EntryPaths,
    NameAnswer, Arrival, OuterLink, NodePaths, TrialTarget, EntryTargets, Tally, ExpectedTrial, TrialSet)}


def as_json(record: ExpectationRequest | NodePaths | TrialSet) -> str:
    """Return the text of a record, without the fields that have their defaults."""
    return json.dumps(_plain(record), separators=(",", ":"))


def from_json(text: str) -> Any:
    """Return the record of :func:`as_json`. It has tuples instead of lists."""
    return json.loads(text, object_hook=_record)


def _plain(value: Any) -> Any:
    if hasattr(value, "_fields"):
        defaults = value._field_defaults
        fields = {name: _plain(field) for name, field in zip(value._fields, value)
                  if name not in defaults or field != defaults[name]}
        return {_TYPE: type(value).__name__, **fields}
    return list(map(_plain, value)) if isinstance(value, (list, tuple)) else value


def _record(fields: dict[str, Any]) -> Any:
    record = _TYPES[fields.pop(_TYPE)] if _TYPE in fields else dict
    return record(**{name: tuple(value) if isinstance(value, list) else value for name, value in fields.items()})
