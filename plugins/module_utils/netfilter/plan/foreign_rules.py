# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Recognise foreign rules that can take packets away from the jumps below them."""

from __future__ import annotations

import re

from ..rules.text import target_of, without_comment

#: Targets that do not decide about a packet, or only about its source address. ``NFT`` stands for a native rule, about
#: which only a trace can tell.
_HARMLESS_TARGETS = frozenset(("", "RETURN", "LOG", "NFLOG", "MARK", "CONNMARK", "TCPMSS", "MASQUERADE", "SNAT", "NFT"))
#: Chains of Calico, the kubelet, Docker, CNI plugins, flannel, Tailscale, libvirt and podman. They decide only about
#: traffic of their own program.
_HARMLESS_CHAINS = ("cali-", "KUBE-", "DOCKER", "CNI-", "FLANNEL-", "ts-", "LIBVIRT_", "NETAVARK")
_established_only = re.compile(r"(?<!! )--(?:ct)?state (?:RELATED|ESTABLISHED|,)+ ").search


def is_chain_of_program(chain: str) -> bool:
    """Return True if a known program writes the rules of a chain. Docker and the CNI leave one each to the user."""
    return chain.startswith(_HARMLESS_CHAINS) and chain not in ("DOCKER-USER", "CNI-FORWARD", "CNI-ADMIN")


def takes_packets(rule: str) -> bool:
    """Return True if the rule can decide about the first packet of a connection to a service."""
    target = target_of(rule)
    return (target not in _HARMLESS_TARGETS and not target.startswith(_HARMLESS_CHAINS)
            and not _established_only(without_comment(rule)))
