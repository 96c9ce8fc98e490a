# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the pools, ranges and floating IPs of the changed objects, so that a report can name the file of each."""

from __future__ import annotations

import re

from ...module_utils.cluster.kept_fields import FLOATING_IPS_ANNOTATION
from ..common.cluster.object_key import ObjectKey
from .apply.allocation import networks_among
from .manifests.objects import annotations_of, spec_of
from .manifests.store import ObjectStore
from .proposal.proposal import Proposal

_KINDS = ("IPPool", "BGPConfiguration", "WorkloadEndpoint", "Pod")
_words = re.compile(r"[\w.:/]+").findall


def networks_in(text: str) -> list[str]:
    """Return the addresses and networks in a text, each as a CIDR in its shortest form."""
    return [str(network) for network in networks_among(_words(text))]


def networks_by_object(proposal: Proposal) -> dict[str, list[str]]:
    """Return the networks that each changed object has before or after the change, by its title."""
    keys = [ObjectKey(*change[:3]) for change in proposal.changes if change.kind in _KINDS]
    stores = [ObjectStore(side) for side in (proposal.before, proposal.after)] if keys else []
    networks: dict[str, list[str]] = {}
    for key in keys:
        for item in (store.get(key) for store in stores):
            fields = annotations_of(item).get(FLOATING_IPS_ANNOTATION) if key.kind == "Pod" else spec_of(item)
            networks.setdefault(key.title, []).extend(networks_in(str(fields)))
    return networks
