# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The interface of a dataplane and of its plans. Each folder beside this file implements it."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol, TypeVar

from ..finding import Message
from ..netfilter.diff_entry import DiffEntry
from ..netfilter.undo import Undo
from ..trace.compare.traffic import RulesChange
from .differences import Differences

if TYPE_CHECKING:
    from ..netfilter.kernel.conntrack import FlowSelector
    from ..netfilter.kernel.programs import OtherProgram
    from ..node_state.from_kernel import KernelState
    from .context import RunContext

_NONE = {"added": 0, "changed": 0, "removed": 0}
Summarized = TypeVar("Summarized")


class PlanSummary(NamedTuple):
    """The part of the module's result that describes the plan."""

    #: Whether any rule or set changes.
    changed: bool = False
    notes: Sequence[str] = ()
    #: Number of added, changed and removed ``chains``, ``rules`` and ``set_members``.
    counts: dict[str, dict[str, int]] = {"chains": _NONE, "rules": _NONE, "set_members": _NONE}
    #: Empty if nothing changes.
    sha256: str = ""
    #: Returns the same without the rules of others in shared chains. None if the plan shares no chains.
    own_sha256: Callable[[], str] | None = None


class RunPlan(Protocol):
    """Everything that a run changes in all address families, except flows. False if nothing changes."""

    def __bool__(self) -> bool:
        """Return whether any rule or set changes."""

    def summary(self) -> PlanSummary:
        """Return what the plan changes."""

    def stale_flows(self) -> list[FlowSelector]:
        """Return the flows that are stale when the node has its desired state."""

    def diff(self) -> list[DiffEntry]:
        """Return the changes as a diff."""

    def differences(self) -> Differences:
        """Return all changes by name."""

    def rules_changes(self) -> Iterator[RulesChange]:
        """Yield all rules of each family that changes, before and after the run. Raises ``NetfilterError``."""

    def service_of(self, rule: str) -> str:
        """Return the service that a rule names; empty if it names none."""

    def apply(self, summarize: Callable[[], Summarized], undos: list[Undo]) -> Summarized:
        """Write the plan and verify it. Return the result of ``summarize``, which may run while tools write.

        ``undos`` receives how to undo each step, before it is written. Raises ``NetfilterError``.
        """


class DataplanePlan(RunPlan, Protocol):
    """The plan for one dataplane. The additional methods describe the node after the plan was carried out."""

    #: ``iptables`` or ``nftables``.
    name: str
    #: Whether it changes a part of an nftables table, as the modules for Calico do.
    shares_table: bool

    def rules_in(self, chain: str) -> Iterator[tuple[Sequence[str], Sequence[str]]]:
        """Yield the rules of a chain before and after the run, for each table."""

    def rules_around(self, change: RulesChange) -> RulesChange:
        """Return the rules before and after a run that also carries out this plan."""

    def markers(self) -> dict[str, Any]:
        """Return what is missing after a flush; see ``agent/healing/markers.py``."""

    def changed_services(self) -> list[str]:
        """Return the service ports whose chains change."""

    def identity(self) -> dict[str, Any] | None:
        """Return values that differ for any other rules, for the cached result. None if there are no such values."""

    def hand_over(self, node: KernelState) -> None:
        """Tell the state of the next run what this one has left, so that it need not be read."""


class Dataplane(Protocol):
    """The rules of one module for one input, in iptables with ipset or in nftables."""

    @property
    def warnings(self) -> Sequence[Message]:
        """Warnings for the user. Methods may add some."""

    @property
    def other_programs(self) -> Callable[[], Sequence[OtherProgram]]:
        """Finds other software on the node that manages the same rules. The run refuses to write beside it."""

    @property
    def replaces(self) -> Dataplane | None:
        """Rules for the same purpose in the other dataplane. They are removed when the desired state is complete."""

    def render(self, families: Sequence[str]) -> dict[str, Any]:
        """Return the desired state as text."""

    def gather(self, context: RunContext) -> dict[str, Any]:
        """Return the owned part of the current state as text."""

    def plan(self, context: RunContext) -> DataplanePlan:
        """Return the plan for ``state: present`` or ``absent``."""

    def removal(self, context: RunContext) -> DataplanePlan:
        """Return the plan that removes these rules because another dataplane replaces them."""

    def coverage(self, context: RunContext, family: str) -> tuple[int, int]:
        """Return how many desired chains, rules and elements the node lacks, and how many it has.

        What else the node has does not matter. So the desired state can be that of a single service.
        """

    def with_family(self, family: str, other: Any) -> Dataplane:
        """Return a copy that takes the desired state of one family from another object of the same class."""
