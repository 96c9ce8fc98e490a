# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds out whether the follower may read the Pods that entries follow. By default, it may not."""

from __future__ import annotations

from ...cluster.api_client import ApiClient
from ...cluster.api_error import ApiError
from ...netfilter.errors import NetfilterError
from ...state_dir import StateDir
from .options import read_options

NEEDS_PODS = ("So new pods get no egress entry, and a floating IP does not follow its pod, and can lead to another "
              "one. Set nodenet_follow_floating_ips: true, and run metal.nodenet.follow again")
_SECONDS = 5.0


def rights_warning(state_dir: StateDir, node: str) -> str:
    """Ask the API with the follower's credentials. Return a warning unless they can list the Pods of a node."""
    try:
        client = ApiClient(read_options(state_dir).access)
        try:
            next(client.get("/api/v1/pods", {"fieldSelector": f"spec.nodeName={node}", "limit": "1"}, _SECONDS))
        finally:
            client.close()
    except (ApiError, NetfilterError) as error:
        if isinstance(error, ApiError) and error.status == 403:
            return f"nodenet-follow may not read Pods. {NEEDS_PODS}"
        return (f"whether nodenet-follow may read Pods is unknown: {error}. Floating IPs and egress entries follow "
                "their pods only with nodenet_follow_floating_ips: true")
    return ""
