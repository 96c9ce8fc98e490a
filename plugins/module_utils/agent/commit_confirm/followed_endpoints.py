# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Asks the follower which endpoints Services have now. A connection to pods that have ended is no fault of a write."""

from __future__ import annotations

from collections.abc import Sequence

from ...expectations.layout import ClusterLayout
from ...reconcile.owner import SERVICE_MODULE
from ...state_dir import StateDir
from ..follow.sharing import FollowerState, ask_follower
from ..followed_input import as_items, wait_for_follower
from ..lock import LockedError, locked


def remaining_endpoints(state_dir: StateDir, services: Sequence[str]) -> dict[str, list[str]] | None:
    """Return those that are neither deleted nor terminating; None if no follower has current objects."""
    wait_for_follower(state_dir, SERVICE_MODULE)
    try:
        # The follower answers with the objects of its last update, so one that is running must end first.
        with locked(state_dir, holder=None):
            answer = ask_follower(SERVICE_MODULE, with_objects=True)
    except LockedError:
        return None
    if answer.state != FollowerState.CURRENT or answer.objects is None:
        return None
    layout = ClusterLayout(as_items(answer.objects), {})
    return {service: layout.remaining_endpoints(service) for service in services}
