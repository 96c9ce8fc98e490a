# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps what each node of this command has told about kube-proxy's options."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from ...common.run_store import HostNotes

#: The fields of ``Offer`` in ``kube_proxy/detect/other_nodes.py``.
NodeOffer = Mapping[str, Any]
_OFFERS = HostNotes("offers")


def note_offer(host: str, offer: NodeOffer | None) -> None:
    """Replace the offer of a host."""
    if offer:
        _OFFERS.add(host, json.dumps(offer))
    else:
        _OFFERS.discard(host)


def noted_offer(host: str) -> NodeOffer:
    """Return the offer of a host; an empty one if it has made none."""
    return dict(json.loads(_OFFERS.get(host) or "{}"))


def noted_offers() -> dict[str, NodeOffer]:
    """Return the offers by host, sorted."""
    return {host: json.loads(text) for host, text in sorted(_OFFERS.all().items())}
