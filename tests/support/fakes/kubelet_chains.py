# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The chains that a kubelet writes at its start."""

from __future__ import annotations

from support.harness.node import LOCK, Node

_HINTS = "*mangle\n:KUBE-IPTABLES-HINT - [0:0]\nCOMMIT\n" + "".join(
    f"*{table}\n:KUBE-KUBELET-CANARY - [0:0]\nCOMMIT\n" for table in ("mangle", "nat", "filter"))
_FIREWALL = """*filter
:KUBE-FIREWALL - [0:0]
-I INPUT -j KUBE-FIREWALL
-I OUTPUT -j KUBE-FIREWALL
-A KUBE-FIREWALL ! -s 127.0.0.0/8 -d 127.0.0.0/8 -m comment --comment "block incoming localnet connections" \
-m conntrack ! --ctstate RELATED,ESTABLISHED,DNAT -j DROP
COMMIT
"""


def load_kubelet(host: Node, backend: str) -> None:
    """Write the chains of both families to a backend."""
    host.exec(f"iptables-{backend}-restore", *LOCK, "--noflush", text=_HINTS + _FIREWALL)
    host.exec(f"ip6tables-{backend}-restore", *LOCK, "--noflush", text=_HINTS)
