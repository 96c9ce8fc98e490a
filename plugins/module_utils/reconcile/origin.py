# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Where the value of an option comes from."""

from __future__ import annotations

from enum import Enum


class Origin(str, Enum):
    """A source of options. Results show its value. Stored files have its name, so the names must not change."""

    RUNNING = "running kube-proxy"
    PROXY_CONFIG = "ConfigMap kube-proxy"
    NODE_OBJECT = "Node object"
    LAST_APPLIED = "last-applied configuration"
    EARLIER_RUN = "earlier run"
    RULES = "rules on the node"
    OTHER_NODES = "other nodes"
    #: A limit of node ports for the time in which the other nodes cannot be read.
    PROVISIONAL = "IPs of the Node"
    #: These three are derived from the addresses of endpoints.
    POOLS = "IP pools"
    POD_CIDRS = "podCIDRs of the Nodes"
    CALICO = "Calico's interfaces"
    DEFAULT = "default"

    def __str__(self) -> str:
        return str(self.value)


#: The origins of values that stand in for kube-proxy's own. Its ConfigMap replaces them.
DERIVED = (Origin.POOLS, Origin.POD_CIDRS, Origin.CALICO, Origin.PROVISIONAL)
