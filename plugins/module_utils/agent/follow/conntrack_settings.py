# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Sets the timeouts of connection tracking that kube-proxy sets. Each network namespace has its own."""

from __future__ import annotations

from collections.abc import Mapping

#: The sysctl of each key of the option ``conntrack_timeouts``.
SYSCTLS = {"tcp_established": "nf_conntrack_tcp_timeout_established",
           "tcp_close_wait": "nf_conntrack_tcp_timeout_close_wait",
           "udp": "nf_conntrack_udp_timeout", "udp_stream": "nf_conntrack_udp_timeout_stream"}
#: The kernel stores a timeout in 31 bits, as up to 1,000 ticks per second.
MAX_SECONDS = 2 ** 31 // 1000


def set_timeouts(timeouts: Mapping[str, int]) -> None:
    """Set timeouts, in seconds; 0 leaves one as it is. Raises ``OSError``, also if nf_conntrack is not loaded yet."""
    for name, seconds in timeouts.items():
        if seconds:
            with open(f"/proc/sys/net/netfilter/{SYSCTLS[name]}", "w", encoding="ascii") as file:
                file.write(str(seconds))
