# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The kinds that the rows of a comparison name. Reports read them, and need nothing else of the comparison."""

from __future__ import annotations

from ...text_enum import TextEnum


class Failure(TextEnum):
    """Why connections fail."""

    #: A rule drops or rejects them.
    STOPPED = "stopped"
    #: They keep a destination that no host has.
    UNSERVED = "unserved"
    #: They reach a host outside the cluster with the address of a pod, to which that host usually has no route.
    UNMASQUERADED = "unmasqueraded"
    #: A floating IP leads to a pod on another node, so the replies do not pass this one.
    REMOTE_POD = "remote-pod"
    #: A floating IP leads to an address that no pod has.
    NO_POD = "no-pod"
    #: They get a source address that the node does not have, so the replies go elsewhere.
    FOREIGN_SOURCE = "foreign-source"
    #: A process of the node, a container of another program, a Service or a floating IP has their address and port,
    #: and no longer gets them. See ``host_ports.py``, ``foreign_ports.py`` and ``claims.py``.
    DISPLACED = "displaced"
    #: They no longer get the source that an entry has chosen. See ``source_changes.py``.
    OTHER_SOURCE = "other-source"


class Restriction(TextEnum):
    """What kept clients out before a change."""

    #: The source ranges of a load balancer.
    SOURCE_RANGES = "source-ranges"
    BLOCKED_RANGE = "blocked-range"
    #: A node port was closed on some addresses of the node.
    NODE_ADDRESSES = "node-addresses"
    #: The address had no frontend. That was a restriction only if an option kept a Service from having it.
    NO_FRONTEND = "no-frontend"


class FrontendChange(TextEnum):
    """Whether a Service has an address and port before and after a change."""

    ADDED = "added"
    REMOVED = "removed"
    KEPT = "kept"


class PodPlace(TextEnum):
    """Where the pod with some address is, as seen from one node."""

    HERE = "here"
    REMOTE = "remote"
    ABSENT = "absent"
    UNKNOWN = "unknown"
