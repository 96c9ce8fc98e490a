# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Whether nodenet-follow keeps the rules of the node up to date. Only a run that knows the state directory reads it."""

from __future__ import annotations

from typing import NamedTuple

from ...text_enum import TextEnum
from ..part import Part


class FollowerFault(TextEnum):
    """Why the follower does not apply the changes of the cluster."""

    NONE = ""
    STOPPED = "stopped"
    #: It has ended without removing its status.
    KILLED = "killed"
    #: No last-applied configuration is from a cluster file.
    IDLE = "idle"
    OUTDATED = "outdated"
    FAILING = "failing"
    STUCK = "stuck"


class FollowerHealth(NamedTuple):
    """The follower of a node, in place of kube-proxy or beside it."""

    fault: FollowerFault = FollowerFault.NONE
    #: The follower's own words, such as ``Service: 401 Unauthorized``.
    reason: str = ""
    #: False if it follows only the rules of Calico.
    replaces_proxy: bool = True


#: None if the role ``follow`` is not installed, if it waits for the end of kube-proxy, or if that is unknown.
FOLLOWER: Part[FollowerHealth | None] = Part(
    "follower", "status of nodenet-follow", read=None, unknown=None,
    from_json=lambda fields: FollowerHealth(FollowerFault(fields[0]), *fields[1:]) if fields else None)
#: Why the entries that name pods do not follow them; empty if they do, if there are none, or if that is unknown.
POD_FOLLOWER: Part[str] = Part("pod follower", "status of nodenet-pods", read=None, unknown="", from_json=str)
