# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Jumps from built-in chains to kube-proxy's chains."""

from __future__ import annotations

from ...netfilter.model import INSERT, Jump
from ...netfilter.rules.text import target_of
from ..options import ProxyOptions
from . import chain_names


def _jump(parent: str, target: str, comment: str = "", new_only: bool = False) -> Jump:
    """Return a jump; ``new_only`` limits it to the first packet of a connection.

    kube-proxy inserts a missing jump at the top and never moves it. Calico keeps its jump in POSTROUTING last, so a
    missing jump to KUBE-POSTROUTING is inserted at the very top.
    """
    match = "-m conntrack --ctstate NEW " if new_only else ""
    match += f'-m comment --comment "{comment}" ' if comment else ""
    return Jump(parent, f"{match}-j {target}", INSERT, below_tolerated=target != chain_names.POSTROUTING)


_PORTALS = "kubernetes service portals"
_EXTERNAL_PORTALS = "kubernetes externally-visible service portals"

_NAT = (
    _jump("PREROUTING", chain_names.SERVICES, _PORTALS),
    _jump("OUTPUT", chain_names.SERVICES, _PORTALS),
    _jump("POSTROUTING", chain_names.POSTROUTING, "kubernetes postrouting rules"),
)
_FILTER = (
    _jump("INPUT", chain_names.NODEPORTS, "kubernetes health check service ports"),
    _jump("INPUT", chain_names.EXTERNAL_SERVICES, _EXTERNAL_PORTALS, new_only=True),
    _jump("FORWARD", chain_names.FORWARD, "kubernetes forwarding rules"),
    _jump("FORWARD", chain_names.SERVICES, _PORTALS, new_only=True),
    _jump("FORWARD", chain_names.EXTERNAL_SERVICES, _EXTERNAL_PORTALS, new_only=True),
    _jump("OUTPUT", chain_names.SERVICES, _PORTALS, new_only=True),
)
_PROXY_FIREWALL = tuple(_jump(parent, chain_names.PROXY_FIREWALL, "kubernetes load balancer firewall", new_only=True)
                        for parent in ("INPUT", "FORWARD", "OUTPUT"))
_FIREWALL = tuple(_jump(parent, chain_names.FIREWALL) for parent in ("INPUT", "OUTPUT"))


def jumps(options: ProxyOptions, table: str) -> tuple[Jump, ...]:
    """Return the jumps of a table, from top to bottom in each built-in chain."""
    if table == "filter":
        return ((_FIREWALL if options.owns_kube_firewall else ())
                + (() if options.version.uses_mark_drop else _PROXY_FIREWALL) + _FILTER)
    return _NAT if table == "nat" else ()


def jump_targets(table: str, firewall: bool) -> frozenset[str]:
    """Return the chains that jumps of any kube-proxy version lead to, so that stale jumps are found.

    ``firewall``: include KUBE-FIREWALL.
    """
    known = {"nat": _NAT, "filter": _PROXY_FIREWALL + _FILTER + (_FIREWALL if firewall else ())}.get(table, ())
    return frozenset(target_of(jump.rule) for jump in known)


def tolerated_targets(table: str, firewall: bool) -> tuple[str, ...]:
    """Return the prefixes of chains whose jumps stay at the top: Calico's, and KUBE-FIREWALL unless we own it."""
    return ("cali-",) if firewall or table != "filter" else ("cali-", chain_names.FIREWALL)
