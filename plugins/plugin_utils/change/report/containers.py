# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells a review that its hosts are the containers of a Molecule scenario.

Such a review has no pin and no use. The environment says so, because no variable of a play may change that.
"""

from __future__ import annotations

import json
import os
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ....module_utils.harms.cause import Cause
from ....module_utils.harms.harm import Harm, HarmKind

VARIABLE = "NODENET_CONTAINER_REVIEW"
#: In a scenario, this group of the inventory has the hosts with a container. No other host can be read.
CONTAINER_GROUP = "nodenet_molecule"


class PodChange(NamedTuple):
    """The pod of a floating IP before and after a change, as its mappings name it."""

    old: str
    new: str
    #: Whether only the change names the new pod, so that nothing shows that it exists.
    is_made_up: bool


class ContainerReview(NamedTuple):
    """What only the scenario knows."""

    #: Sentences without a full stop, about the base and about the hosts that the containers stand for.
    notes: Sequence[str]
    has_all_hosts: bool
    #: The floating IPs that go to a host without a container.
    moved_away: Sequence[str]
    #: By host: the Services whose losses are accepted there, because their load balancer will no longer use that host.
    left_by_pods: Mapping[str, Sequence[str]] = {}
    #: Without an export: the fields of a ``PodChange`` by host and floating IP, for each one that some host keeps.
    pod_changes: Mapping[str, Mapping[str, Sequence[Any]]] = {}

    def pod_changes_on(self, host: str) -> dict[str, PodChange]:
        """Return those of the floating IPs that a host has in the base."""
        return {address: PodChange(*fields) for address, fields in self.pod_changes.get(host, {}).items()}

    def harms_on(self, host: str) -> list[Harm]:
        """Return the losses that a container cannot show, because it has each pod that the change names."""
        return [Harm(HarmKind.FLOATING_IP, address, f"it leaves the pod {old} for {new}, which only the scenario has "
                     "made up. Check that this pod exists", Cause.EDIT)
                for address, (old, new, is_made_up) in self.pod_changes_on(host).items() if is_made_up]


def container_review() -> ContainerReview | None:
    """Return None on real nodes."""
    text = os.environ.get(VARIABLE)
    return ContainerReview(*json.loads(text)) if text else None
