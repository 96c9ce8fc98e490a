# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides what real packets prove. ``verify`` and ``explain`` both ask here, so they agree."""

from __future__ import annotations

from collections.abc import Sequence

from ...module_utils.probes import model
from ...module_utils.probes.model import Prediction, Sizes
from .measurement import DENIED, FAILS, PROBABLY_FAILS, STOPPED, UNCLEAR, UNTESTED, WORKS
from .observed import BETWEEN, BEYOND, IN_NODE, IN_POD, UNSEEN, Loss, ObservedPath

#: By the kind of a place: what can lose a packet there without a trace in the node's rules and routes.
SUSPECTS = {
    IN_NODE: "neighbour entries (ip neigh), the bridge (bridge link, bridge fdb, ebtables), queues and programs on the "
             "links (tc -s qdisc, bpftool net), IPsec policies (ip xfrm policy), and the drops of conntrack -S. If the "
             "packet came through a tunnel, also the sender's checksum offload (ethtool -k)",
    BETWEEN: "switches, routers, firewalls and source address checks between the nodes, also for the port of a tunnel; "
             "the sender's neighbour entry (ip neigh); and the tunnel's checksum offload: ethtool -K DEVICE "
             "tx-checksum-ip-generic off",
    IN_POD: "whether the pod listens on this port, and not only on 127.0.0.1; its own rules, such as those of a "
            "sidecar; and its routes and neighbour entries",
    BEYOND: "the hosts and firewalls from there on, and whether they have a route back to the packet's source",
    UNSEEN: "whether the client has sent in that time, and from that address; its routes and firewalls; and which host "
            "announces the destination by ARP or BGP"}


def loss_text(loss: Loss) -> str:
    """Return the place of a loss with what else was seen there."""
    return f"{loss.text}: {'; '.join(loss.signs)}" if loss.signs else loss.text


def judge_loss(paths: Sequence[ObservedPath], prediction: Prediction | None) -> str:
    """Return the result for equal connections of which the first has failed.

    ``prediction``: that of the node within which it was lost.
    """
    losses = [path.loss for path in paths if path.loss]
    place = losses[0].place
    if place in (IN_POD, BEYOND, UNSEEN):
        # What a pod does with its packets is not the fault of the network.
        return UNCLEAR
    if place == IN_NODE and (prediction is None or prediction.outcome != model.PASSES):
        return {model.DENIED: DENIED, model.STOPPED: STOPPED}.get(prediction.outcome if prediction else "", UNCLEAR)
    # Any network loses a single packet now and then.
    return FAILS if sum(loss.nodes == losses[0].nodes for loss in losses) > 1 else PROBABLY_FAILS


def judge_sizes(results: Sequence[Sizes], tcp_bytes: int, echoes: Sequence[Prediction | None],
                learnt_by_peer: int = 0) -> tuple[str, str]:
    """Return the result for full-sized packets, and its reason.

    ``results``: those of one or two trials. ``tcp_bytes``: see ``Attempt``. ``echoes``: what both nodes expect of the
    echo requests. ``learnt_by_peer``: the size that "packet too big" has taught the other end.
    """
    if not results:
        return UNTESTED, ""
    sizes = results[-1]
    if sizes.outcome == model.NO_ECHO:
        return UNTESTED, "echo requests get no reply"
    if sizes.outcome == model.FITS:
        return WORKS, f"{sizes.largest} bytes pass"
    if sizes.outcome == model.REDUCED:
        return WORKS, f"{sizes.largest} bytes pass, and path MTU discovery works for {sizes.mtu}"
    detail = f"packets of {sizes.mtu} bytes vanish without an ICMP error, and those of {sizes.largest} pass"
    is_tcp_small = 0 < tcp_bytes <= sizes.largest
    # A pod offers smaller segments only to those addresses for which it has learnt an MTU.
    if is_tcp_small and tcp_bytes != learnt_by_peer:
        return UNCLEAR, f"{detail}. TCP stays below that size"
    if any(prediction.is_conditional for prediction in echoes if prediction):
        return UNCLEAR, f"{detail}. A rule of a node may drop large echo requests"
    echoes_pass = all(prediction and prediction.outcome == model.PASSES for prediction in echoes)
    return FAILS if len(results) == 2 and not is_tcp_small and echoes_pass else PROBABLY_FAILS, detail
