# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides what real packets prove. ``verify`` and ``explain`` both ask here, so they agree."""

from __future__ import annotations

from collections.abc import Sequence

from ....module_utils.diagnosis import drops
from ....module_utils.diagnosis.checks.pod_routes import POD_ROUTE, ROUTING_RULE
from ....module_utils.diagnosis.pod_network.next_hops import SILENT_POD_FIX
from ....module_utils.probes.counter_names import OF_MTU
from ....module_utils.probes.model import Expectation, Prediction, SizeOutcome, Sizes
from ....module_utils.sender.attempts import Attempt, AttemptOutcome
from .measurement import Measurement, Result
from .observed import Loss, Place

#: By the kind of a place: what can lose a packet there without a trace in the node's rules and routes.
_SUSPECTS = {
    Place.IN_NODE: "neighbour entries (ip neigh), the bridge (bridge link, bridge fdb, ebtables), queues and programs "
    "on the links (tc -s qdisc, bpftool net), IPsec policies (ip xfrm policy), and the drops of conntrack -S",
    Place.BETWEEN: "switches, routers, firewalls and source address checks between the nodes, and the sender's "
    "neighbour entry (ip neigh)",
    Place.IN_POD: "the pod's own rules, such as those of a sidecar; and its routes and neighbour entries",
    Place.BEYOND: "the hosts and firewalls from there on, whether they have a route back to the packet's source, and "
    "whether that route leads to the same node",
    Place.UNSEEN: "whether the client has sent in that time, and from that address; its routes and firewalls; and "
    "which host announces the destination by ARP or BGP"}
_OF_SERVER = "whether the server listens on this port, and not only on 127.0.0.1"
_OF_TUNNEL = ("Also check that the tunnel's port is open, and the sender's checksum offload: ethtool -K DEVICE "
              "tx-checksum-ip-generic off")
#: What a single attempt proves, by its outcome. The other outcomes prove nothing.
_RESULTS = {AttemptOutcome.ANSWERED: Result.WORKS, AttemptOutcome.REFUSED: Result.WORKS,
            AttemptOutcome.SERVER_FAILURE: Result.ERRORS, AttemptOutcome.NO_REPLY: Result.PROBABLY_FAILS,
            AttemptOutcome.REJECTED: Result.PROBABLY_FAILS}
#: Nobody closes a way between pods on purpose by these means.
_NEVER_INTENDED = {code.name for code in (drops.FORWARDING_OFF, drops.BRIDGE_NETFILTER_OFF, drops.NO_ROUTE,
                                          drops.RP_FILTER, drops.LINK_DOWN, POD_ROUTE, ROUTING_RULE)}


def judge_connection(attempt: Attempt, sizes: Sequence[Sizes] = (), echoes: Sequence[Prediction | None] = (), *,
                     needs_listener: bool = False, learnt_by_peer: int = 0) -> Measurement:
    """Return what a real connection and its full-sized packets prove. The result has no peer.

    ``sizes``: those of one or two trials. ``echoes``: what both nodes expect of the echo requests.
    ``needs_listener``: the question is about the server and not only the path, so a reset is a failure.
    ``learnt_by_peer``: the size that "packet too big" has taught the other end.
    """
    result = _RESULTS.get(attempt.outcome, Result.UNTESTED)
    if needs_listener and attempt.outcome == AttemptOutcome.REFUSED:
        result = Result.PROBABLY_FAILS
    large, large_detail = _judge_sizes(sizes, attempt.tcp_bytes, echoes, learnt_by_peer)
    return Measurement("", result, attempt.detail, source=attempt.connection.source,
                       destination=attempt.connection.target, large=large, large_detail=large_detail)


def loss_text(loss: Loss) -> str:
    """Return the place of a loss with what else was seen there."""
    return f"{loss.text}: {'; '.join(loss.signs)}" if loss.signs else loss.text


def advice_for(place: Place) -> str:
    """Return what to check at the place of a loss without a known cause."""
    return f"Check {_SUSPECTS[place]}"


def fix_of(loss: Loss) -> str:
    """Return the fix for the cause of a loss, or else what to check. That leaves out what was seen to work."""
    if loss.certain_cause:
        return loss.certain_cause.fix
    if loss.has_silent_pod:
        return SILENT_POD_FIX
    if loss.is_refused:
        return f"Check {_OF_SERVER}; and rules there that reject connections"
    if loss.place == Place.IN_POD and not loss.in_reply and (loss.is_at_destination or not loss.pod):
        return f"Check {_OF_SERVER}; {_SUSPECTS[loss.place]}"
    is_outer = loss.has_tunnel and loss.place in (Place.IN_NODE, Place.BETWEEN)
    return f"{advice_for(loss.place)}. {_OF_TUNNEL}" if is_outer else advice_for(loss.place)


def cause_text(loss: Loss) -> str:
    """Return the cause of a loss with its pod; empty if there is not even a candidate."""
    if loss.cause is None:
        return ""
    text = f"in the pod {loss.pod}, {loss.cause.text}" if loss.pod else loss.cause.text
    return text if loss.cause.is_certain else f"a possible cause is that {text}"


def loss_with_cause(loss: Loss, prediction: str = "") -> str:
    """Return the place of a loss with its cause, or else with what its node has predicted."""
    reason = cause_text(loss) or prediction
    return f"{loss_text(loss)}. On {loss.node}, {reason}" if reason else loss_text(loss)


def refutes_mtu(loss: Loss) -> bool:
    """Return whether large packets are shown to be lost for another reason than an MTU."""
    return bool(loss.cause and loss.cause.counter and loss.cause.counter not in OF_MTU)


def judge_loss(losses: Sequence[Loss], is_to_pod: bool, must_work: bool) -> Result:
    """Return the result for equal connections that have failed.

    ``must_work``: only a policy excuses them. A node, for example, can lack its own way to a cluster IP on purpose.
    """
    loss, prediction = losses[0], losses[0].prediction
    is_fault = bool(is_to_pod and loss.certain_cause and loss.certain_cause.code in _NEVER_INTENDED)
    if loss.pod or (loss.place in (Place.IN_POD, Place.BEYOND, Place.UNSEEN) and not is_fault):
        # What a pod does with its packets is not the fault of the network.
        return Result.UNCLEAR
    expected = prediction.outcome if prediction else Expectation.OPEN
    if loss.place == Place.IN_NODE and expected != Expectation.PASSES and not is_fault:
        if expected != Expectation.STOPPED:
            return Result.DENIED if expected == Expectation.DENIED else Result.UNCLEAR
        if not must_work:
            return Result.STOPPED
    # Any network loses a single packet now and then.
    return Result.FAILS if sum(other.nodes == loss.nodes for other in losses) > 1 else Result.PROBABLY_FAILS


def _judge_sizes(results: Sequence[Sizes], tcp_bytes: int, echoes: Sequence[Prediction | None],
                 learnt_by_peer: int) -> tuple[Result, str]:
    """Return the result for full-sized packets, and its reason."""
    if not results:
        return Result.UNTESTED, ""
    sizes = results[-1]
    if sizes.outcome == SizeOutcome.NO_ECHO:
        return Result.UNTESTED, "echo requests get no reply"
    if sizes.outcome == SizeOutcome.FITS:
        return Result.WORKS, f"{sizes.largest} bytes pass"
    if sizes.outcome == SizeOutcome.REDUCED:
        return Result.WORKS, f"{sizes.largest} bytes pass, and path MTU discovery works for {sizes.mtu}"
    detail = f"packets of {sizes.mtu} bytes vanish without an ICMP error, and those of {sizes.largest} pass"
    is_tcp_small = 0 < tcp_bytes <= sizes.largest
    # A pod offers smaller segments only to those addresses for which it has learnt an MTU.
    if is_tcp_small and tcp_bytes != learnt_by_peer:
        return Result.UNCLEAR, f"{detail}. TCP stays below that size"
    if any(prediction.is_conditional for prediction in echoes if prediction):
        return Result.UNCLEAR, f"{detail}. A rule of a node may drop large echo requests"
    echoes_pass = all(prediction and prediction.outcome == Expectation.PASSES for prediction in echoes)
    return Result.FAILS if len(results) == 2 and not is_tcp_small and echoes_pass else Result.PROBABLY_FAILS, detail
