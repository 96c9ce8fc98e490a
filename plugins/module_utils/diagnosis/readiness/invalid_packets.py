# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds connections that need the rule for packets in state INVALID. Only iptables mode has it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from ...finding import WARNING, Code, Finding
from ...kube_proxy.detect.running import packet_counters
from ...kube_proxy.options import IPTABLES, ProxyOptions
from .switch import SwitchCheck, not_checked
from .versions import kernel_version

#: Connection tracking of older kernels takes some valid packets for invalid ones.
_RIGHT_STATES = (6, 1)

INVALID_PACKETS = Code(
    "invalid_packets", WARNING, "from iptables mode: Linux before 6.1 wrongly marks some packets of long connections "
    "as invalid. iptables mode drops these, and nftables mode does not",
    "Set conntrack.tcpBeLiberal: true in the configuration of kube-proxy")


def invalid_packets(kernel: tuple[int, ...], options: ProxyOptions, counters: Mapping[str, int]) -> Iterator[Finding]:
    """Yield a finding if kube-proxy has dropped such packets. ``counters``: the result of ``packet_counters``."""
    if options.tcp_be_liberal or kernel >= _RIGHT_STATES:
        return
    dropped = counters.get("ct_state_invalid_dropped")
    if dropped is None:
        yield not_checked(INVALID_PACKETS, "kube-proxy has not counted the packets in state INVALID that it drops. If "
                          "in doubt, set conntrack.tcpBeLiberal: true in its configuration")
    elif dropped:
        yield INVALID_PACKETS.finding("Long connections to services can end with a reset, because Linux before 6.1 "
                                      "needs a rule for packets in state INVALID that nftables mode does not have")


CHECK = SwitchCheck(INVALID_PACKETS, (IPTABLES,), needs_services=True,
                    run=lambda switch: invalid_packets(kernel_version(), switch.options, packet_counters(switch.node)))
