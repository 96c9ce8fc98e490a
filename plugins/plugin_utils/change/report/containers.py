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
from typing import NamedTuple

VARIABLE = "NODENET_CONTAINER_REVIEW"
#: In a scenario, this group of the inventory has the hosts with a container. No other host can be read.
CONTAINER_GROUP = "nodenet_molecule"


class ContainerReview(NamedTuple):
    """What only the scenario knows."""

    #: Sentences without a full stop, about the base and about the hosts that the containers stand for.
    notes: Sequence[str]
    has_all_hosts: bool
    #: The floating IPs that go to a host without a container.
    moved_away: Sequence[str]
    #: By host: the Services whose losses are accepted there, because their load balancer will no longer use that host.
    left_by_pods: Mapping[str, Sequence[str]] = {}


def container_review() -> ContainerReview | None:
    """Return None on real nodes."""
    text = os.environ.get(VARIABLE)
    return ContainerReview(*json.loads(text)) if text else None
