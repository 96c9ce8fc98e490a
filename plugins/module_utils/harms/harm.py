# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The one type that each detector yields."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Mapping
from typing import TYPE_CHECKING, Any, NamedTuple, TypeVar

from ..text_enum import TextEnum
from ..trace.compare.effects import LOSSES
from .cause import Cause

if TYPE_CHECKING:
    from .connections import Change

#: The key of the harms in the result of a module.
HARMS = "nodenet_harms"
#: In the result of ``commit_guard``: the run whose undo has these harms.
EXAMINED_RUN = "nodenet_examined_run"
#: The subject of a lockout that no Service or floating IP is known to cause.
ANSIBLE_PORT = "ansible-port"
_Finding = TypeVar("_Finding")


class HarmKind(TextEnum):
    """What a detector has found."""

    #: Connections that could work before fail, or have another effect that a gate names.
    CONNECTIONS = "connections"
    #: Something was not compared.
    GAP = "gap"
    #: Ansible could not reach the node again.
    LOCKOUT = "lockout"
    EXPECTATION = "expectation"
    #: An expectation names something that does not exist.
    MISSING_NAME = "missing name"
    #: Another machine answers for an address that the node would announce.
    ANSWERED = "answered address"
    #: A floating IP moves to where it does not work, or takes the address of a machine.
    FLOATING_IP = "floating IP"
    #: A floating IP that stays loses ``announce``, ``outgoing`` or a port.
    MAPPING_KEY = "mapping key"
    #: A floating IP is in a pool that gives addresses to pods.
    POOLED = "pooled address"
    LOST_EFFECT = "lost effect"
    BLOCKED_PODS = "blocked pods"
    #: In a preview: an effect of a manifest that rules do not show.
    REMARK = "remark"
    #: A sysctl cuts the guests of a bridge off.
    BRIDGE = "bridge"
    EXTERNAL_IP = "external IP"
    #: An edit drops the entry of a pod that has no rule yet.
    DROPPED = "dropped entry"
    #: A user's task removes an entry that a role has written.
    TAKEN_FROM_ROLE = "taken from the role"
    #: More clients reach the ports of an ingress entry, or an entry keeps out one that must get in.
    OPENED = "opened ports"
    KEPT_OUT = "clients kept out"
    #: A new ingress entry has no way in, or earlier entries have all its ports.
    IDLE_ENTRY = "idle entry"
    HIDDEN_ENTRY = "hidden entry"
    #: A network without new pods begins to count as inside the cluster, or one with pods ceases to.
    INSIDE = "inside the cluster"
    #: The values of these three are also their subjects. The last one closes node ports on localhost that are in use.
    OLDER = "older-objects"
    BLOCKED_CLIENTS = "blocked-clients"
    LOCALHOST_PORTS = "localhost-node-ports"


class Risk(TextEnum):
    """What a change does to connections that could work before."""

    LOSS = "loss"
    #: A loss can be neither shown nor ruled out. The reason of the harm says why.
    UNKNOWN = "unknown"
    NO_LOSS = "no loss"


class Ruling(TextEnum):
    """What the gate does with a harm."""

    REFUSED = "refused"
    ACCEPTED = "accepted"
    #: The variables do not refuse it.
    REPORTED = "reported"


class Harm(NamedTuple):
    """A loss, something that may hide one, or another effect that a gate can refuse."""

    kind: HarmKind
    #: The Service, floating IP, pool, range, egress entry or object, as users accept it. Without one, nothing does.
    subject: str
    #: Says what ``connections`` do not show.
    reason: str = ""
    #: It decides under the default gate, which only reports a harm without one.
    cause: Cause | None = None
    risk: Risk = Risk.LOSS
    #: The values of ``refuse`` that refuse it.
    refused_by: tuple[str, ...] = (LOSSES,)
    #: An exact name covers only harms with the same value. A harm with ``connections`` needs none.
    identity: str = ""
    #: What shows the harm now. It can differ between a plan and its write.
    evidence: str = ""
    #: What else the summary calls the subject. These names accept it, too.
    aliases: tuple[str, ...] = ()
    connections: tuple[Change, ...] = ()
    #: What a detector of the controller has found, for the reports.
    finding: Hashable = None
    hosts: tuple[str, ...] = ()
    #: The gate sets these two. ``is_shown`` is false if a pinned plan did not show the harm.
    ruling: Ruling = Ruling.REPORTED
    is_shown: bool = True

    @property
    def is_certain(self) -> bool:
        """False if the detector could not evaluate the rules, or lacks input."""
        return self.risk != Risk.UNKNOWN

    @property
    def text(self) -> str:
        """The reason with its evidence."""
        return f"{self.reason}: {self.evidence}" if self.evidence else self.reason

    @property
    def key(self) -> str:
        """What a plan stores of a harm without connections."""
        return f"{self.subject}: {self.reason}"

    def finding_of(self, kind: type[_Finding]) -> _Finding | None:
        """Return the finding if it has this type."""
        return self.finding if isinstance(self.finding, kind) else None


def add_harms(result: dict[str, Any], harms: Iterable[Harm]) -> None:
    """Add harms without connections to the result of a module."""
    if fields := [[harm.kind.value, harm.subject, harm.reason, harm.cause and harm.cause.value, harm.risk.value,
                   list(map(str, harm.refused_by)), harm.identity, harm.evidence] for harm in harms]:
        result[HARMS] = [*result.get(HARMS, ()), *fields]


def harms_in(result: Mapping[str, Any]) -> list[Harm]:
    """Return the harms in the result of a module."""
    return [Harm(HarmKind(kind), subject, reason, cause and Cause(cause), Risk(risk), tuple(refused_by), *texts)
            for kind, subject, reason, cause, risk, refused_by, *texts in result.get(HARMS) or ()]
