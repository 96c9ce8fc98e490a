# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The words for a node on which nodenet-follow runs, instead of kube-proxy or beside it."""

from __future__ import annotations

from ..node_state.parts.follower import FOLLOWER, FollowerFault, FollowerHealth
from ..node_state.state import NodeState

_READ_LOG = "Read its log with journalctl -u nodenet-follow"
_START = "Start nodenet-follow, and read why it has ended with journalctl -u nodenet-follow"
#: What the follower does, and the fix.
_TEXTS = {
    FollowerFault.NONE: ("reports no problem", f"Check that nodenet-follow applies changes. {_READ_LOG}"),
    FollowerFault.STOPPED: ("does not run", _START),
    FollowerFault.KILLED: ("was killed or has crashed", _START),
    FollowerFault.IDLE: ("has nothing to follow",
                         "Write Services or floating IPs from the cluster's objects, with the role node or "
                         "metal.nodenet.apply. That configures nodenet-follow"),
    FollowerFault.OUTDATED: ("has outdated objects",
                             f"Check that nodenet-follow reaches the API server with a valid token. {_READ_LOG}"),
    FollowerFault.FAILING: ("cannot update the rules", f"Remove the cause that nodenet-follow names. {_READ_LOG}"),
    FollowerFault.STUCK: ("has stopped checking the rules", f"Restart nodenet-follow. {_READ_LOG}"),
}


def follower_of_services(node: NodeState) -> FollowerHealth | None:
    """Return the follower if it is meant to write the rules of services."""
    follower = node.read(FOLLOWER)
    return follower if follower and follower.replaces_proxy else None


def describe_follower(follower: FollowerHealth) -> str:
    """Return what the follower does, such as ``nodenet-follow does not run``."""
    text, _fix = _TEXTS[follower.fault]
    return f"nodenet-follow {text} ({follower.reason})" if follower.reason else f"nodenet-follow {text}"


def fix_for_follower(follower: FollowerHealth) -> str:
    """Return what to do about rules that the follower has not updated."""
    _text, fix = _TEXTS[follower.fault]
    return fix
