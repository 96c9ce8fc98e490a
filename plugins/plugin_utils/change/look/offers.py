# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps what each node of this command has told about kube-proxy's options."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ...common.command_state import STATE

#: The fields of ``Offer`` in ``kube_proxy/detect/other_nodes.py``.
NodeOffer = Mapping[str, Any]


def note_offer(host: str, offer: NodeOffer | None) -> None:
    """Replace the offer of a host."""
    if offer:
        STATE.offers.set(host, offer)
    else:
        STATE.offers.discard(host)


def noted_offer(host: str) -> NodeOffer:
    """Return the offer of a host; an empty one if it has made none."""
    return STATE.offers.get(host) or {}


def noted_offers() -> dict[str, NodeOffer]:
    """Return the offers by host, sorted."""
    return STATE.offers.all()
