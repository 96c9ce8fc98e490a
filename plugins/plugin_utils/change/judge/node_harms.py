# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the verdict and the summary make of each kind of ``NodeHarm``."""

from __future__ import annotations

from ....module_utils.harms.cause import Cause
from ....module_utils.harms.harm import (
    ANSWERED,
    BLOCKED_CLIENTS,
    BRIDGE,
    DROPPED,
    EXTERNAL_IP,
    KEPT_OUT,
    LOCALHOST_PORTS,
    OLDER,
    OPENED,
    NodeHarm,
)

CAUSE_OF_KIND = {BRIDGE: Cause.EDIT, EXTERNAL_IP: Cause.CLAIM, OLDER: Cause.OLDER_OBJECTS,
                 BLOCKED_CLIENTS: Cause.BLOCKED_CLIENT, LOCALHOST_PORTS: Cause.IN_USE, DROPPED: Cause.EDIT,
                 OPENED: Cause.EDIT, KEPT_OUT: Cause.IN_USE}


def title_of(harm: NodeHarm) -> str:
    """Return the title of its entry in the summary."""
    if harm.kind == ANSWERED:
        return f"address {harm.subject}"
    if harm.kind == DROPPED:
        return f"{'egress' if '/' in harm.subject else 'floating IP'} {harm.subject}"
    return f"bridge {harm.subject}" if harm.kind == BRIDGE else harm.subject
