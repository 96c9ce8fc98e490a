# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A harm that a run does to one node, and that its list of lost connections does not show."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

#: The key of these harms in the result of a step.
HARMS = "nodenet_harms"
#: Their kinds. The last two are also their subjects.
BRIDGE, EXTERNAL_IP, OLDER, BLOCKED_CLIENTS = "bridge", "external IP", "older-objects", "blocked-clients"
#: The sysctl route_localnet is switched off while node ports on localhost are in use. It is also its subject.
LOCALHOST_PORTS = "localhost-node-ports"
#: An edit drops the entry of a pod that has no rule yet. It is also the key of ``dropped_entries`` in a result.
DROPPED = "nodenet_dropped"
#: An edit of an ingress entry lets more clients in, or keeps out one that has a tracked connection.
OPENED, KEPT_OUT = "opened ports", "clients kept out"
#: Another machine answers for an address that the node would announce. The controller finds it, from all nodes.
ANSWERED = "answered address"


class NodeHarm(NamedTuple):
    """One harm."""

    kind: str
    #: The name by which users accept it.
    subject: str
    reason: str
    #: An exact name covers only harms with the same value.
    identity: str = ""
    #: False if the rules cannot be evaluated.
    is_certain: bool = True
    #: What shows the harm now. It can differ between a plan and its write.
    evidence: str = ""

    @property
    def text(self) -> str:
        """The reason with its evidence."""
        return f"{self.reason}: {self.evidence}" if self.evidence else self.reason


def harms_in(result: Mapping[str, Any]) -> list[NodeHarm]:
    """Return the harms in the result of a step."""
    return [NodeHarm(*fields) for fields in result.get(HARMS, ())]
