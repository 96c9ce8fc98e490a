# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a check of the diagnosis provides. The checks are in ``checks/``, and ``all_checks.py`` lists them."""

from __future__ import annotations

import traceback
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any, NamedTuple, Union

from ..cluster.workloads import Pod
from ..finding import ERROR, Code, Finding
from ..netfilter.errors import NetfilterError, reason_of
from ..netfilter.kernel.routes import Link
from ..node_state.part import Part
from ..reconcile.context import RunContext
from ..trace.evaluate.connection import Exchange
from ..trace.model.packets import Packets
from ..trace.model.ranges import intersect, only_interface, union
from .cause import NOT_DIAGNOSED, Cause, Status
from .intent import Intent
from .pod_network.peer_route import PeerRoute
from .summary import Fact
from .view import NodeView

CHECK_FAILED = Code("check-failed", ERROR, "a check has crashed, so it may have missed an outage",
                    "Report this defect of the collection, with the archive of metal.nodenet.collect")
#: A part of the node state, or one for each address family.
Need = Union[Part[Any], Mapping[str, Part[Any]]]
_traceback_receivers: list[Callable[[str], None]] = []


class Sender(NamedTuple):
    """A node that passes a request on to another one."""

    node: str
    #: The name and the details of the interface on which the request leaves, as far as they are known.
    interface: str
    link: Link | None


class Hop(NamedTuple):
    """What one node does with one way of the connection that ``explain`` follows."""

    intent: Intent
    exchange: Exchange
    #: The request as it arrives, or as a process on the node sends it.
    sent: Packets
    #: The nodes that have its source when it arrives, and its destination when it leaves. Empty if none has.
    source_node: str
    destination_node: str
    #: The node that gets the request next; empty if the path ends here.
    next_node: str
    #: None on the first node.
    sender: Sender | None
    #: The pod that opens the connection, and the one to which the request is addressed when it leaves, if known.
    #: If only an EndpointSlice names a pod, its phase is empty, and its labels and ports are unknown.
    source_pod: Pod | None = None
    destination_pod: Pod | None = None

    @property
    def view(self) -> NodeView:
        """The node. Its cluster has all Nodes, but only the service port that is asked about."""
        return self.intent.view

    @property
    def as_sender(self) -> Sender:
        """This node, as the next one sees it."""
        name = only_interface(self.exchange.request.branch.packets.out_interface) or ""
        routing = self.view.rules.routing
        return Sender(self.view.node_name, name, routing.links.get(name) if routing else None)

    def peer_routes(self) -> Iterator[tuple[PeerRoute, bool]]:
        """Yield the routes of request and reply that lead to other nodes, and whether it is that of the reply."""
        view, request = self.view, self.exchange.request
        if to_peer := view.peers.of_packets(self.destination_node, request.branch.packets.destination, request):
            yield to_peer, False
        if self.sender is None:
            return
        peer = self.source_node
        # After masquerading, the source is an address of the sender or of its tunnel.
        if not peer and intersect(self.sent.source, union([view.pod_networks, view.node_addresses])):
            peer = self.sender.node
        if to_peer := view.peers.of_packets(peer, self.sent.source, next(iter(self.exchange.later), None)):
            yield to_peer, True


class Check(NamedTuple):
    """One subject of the diagnosis. It has at least one of the three functions, which may raise any exception."""

    #: Such as ``UDP flows``, for the message that it was not checked.
    subject: str
    #: The functions are called only if the node state has these parts.
    needs: Sequence[Need] = ()
    #: Checks a node. It gets the mode of kube-proxy, or an empty text. ``explain`` calls it for each node on the path.
    of_node: Callable[[RunContext, str], Iterable[Finding]] | None = None
    #: Checks all services of an address family, in an audit. Facts go to the checks across nodes.
    of_family: Callable[[NodeView], Iterable[Finding | Fact]] | None = None
    #: Checks one connection, for ``explain``.
    of_hop: Callable[[Hop], Iterable[Cause]] | None = None
    #: Tells whether subjects such as those of ``coverage.py`` were checked on a hop. A Yes names all that were not.
    coverage: Callable[[Hop], Mapping[str, bool]] | None = None
    #: Tells whether there is anything to check in a family. If not, the parts are neither read nor missed.
    applies: Callable[[NodeView], bool] = lambda _view: True
    #: If True, an audit skips the check on a node that has no route to pods.
    needs_pod_routes: bool = True
    #: If False, an audit also runs the check in a family that has pods, but no services or no service rules.
    needs_services: bool = True
    #: If True, it reports rules that are absent. So an audit skips it if saved files lack some of the rules.
    needs_all_rules: bool = False
    #: A finding with one of these codes says more, so it replaces the findings of this check.
    replaced_by: Sequence[Code] = ()


@contextmanager
def tracebacks_to(receive: Callable[[str], None]) -> Iterator[None]:
    """Pass the traceback of each check that crashes to a function. A finding has only the last line of it."""
    _traceback_receivers.append(receive)
    try:
        yield
    finally:
        _traceback_receivers.pop()


def failure_of(text: str, error: Exception) -> Cause:
    """Return the cause for an exception of a check. Only ``NetfilterError`` is expected: a part cannot be read."""
    if isinstance(error, NetfilterError):
        return Cause(NOT_DIAGNOSED, f"{text}: {reason_of(error)}", outcome=Status.UNKNOWN)
    frames = "".join(traceback.format_tb(error.__traceback__))
    for receive in _traceback_receivers[-1:]:
        receive(f"{text}. Traceback (most recent call last):\n{frames}{reason_of(error)}")
    frame = traceback.extract_tb(error.__traceback__)[-1]
    place = f"{frame.filename.rpartition('/')[2]}, line {frame.lineno}"
    return Cause(CHECK_FAILED, f"{text}: {reason_of(error)} ({place})", outcome=Status.UNKNOWN)
