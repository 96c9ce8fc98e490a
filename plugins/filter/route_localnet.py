# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The filter ``metal.nodenet.route_localnet``."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from ansible.errors import AnsibleFilterError

from ..plugin_utils.common.node.route_localnet import needs_route_localnet


def route_localnet(layout: str, nodeport_addresses: Sequence[str] = (), localhost_nodeports: bool = True) -> bool:
    """Return whether kube-proxy enables the sysctl ``net.ipv4.conf.all.route_localnet`` for these options."""
    try:
        return needs_route_localnet(layout, nodeport_addresses, localhost_nodeports)
    except ValueError as error:
        raise AnsibleFilterError(f"route_localnet: {error}") from None


class FilterModule:
    """The class that Ansible loads."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        """Return the filters by name."""
        return {"route_localnet": route_localnet}
