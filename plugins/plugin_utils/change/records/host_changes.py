# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The record of one host in a review."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ....module_utils.harms.gate import Gate
from ....module_utils.harms.harm import Harm
from ....module_utils.harms.shown_losses import ShownLosses
from ....module_utils.system.system_change import SystemChange
from ...common.report.groups import ModuleResult, error_lines
from ..judge.evidence import HostEvidence, JointResult

#: The parts that a plan pins for one host, as ``plan.json`` has them.
Pins = Mapping[str, dict[str, Any]]


class HostChanges(NamedTuple):
    """What a look has found on one host."""

    host: str
    #: In the order in which they run, each with the host's gate. In a role, this field and the next one include the
    #: modules that only earlier uses have checked.
    modules: Sequence[ModuleResult] = ()
    joint: JointResult = JointResult()
    #: Why its changes are unknown. If it has modules, it may have more changes than these.
    error: str = ""
    #: The losses in the plan to which the host is pinned.
    shown: ShownLosses | None = None
    #: For a review that is saved: what it pins, its cluster, and the result of ``describe_protections``.
    pins: Pins = {}
    cluster: str = ""
    protections: Mapping[str, Sequence[str]] = {}
    #: The arguments of each module, with which a later role plans it again.
    sent: Mapping[str, Mapping[str, Any]] = {}
    #: See ``HostEvidence``.
    turn: int = 0
    #: What earlier runs mean for this one: a guard that is still armed, or a rollback of the same change.
    warnings: Sequence[str] = ()
    #: See ``HostRecord``.
    sets_sysctls: bool = False
    #: What changes besides rules and their stored configuration.
    system: Sequence[SystemChange] = ()
    #: See ``HostRecord``.
    has_wrong_cluster: bool = False
    #: What its sysctls do to connections, and the gate that judges this if it has no modules.
    harms: Sequence[Harm] = ()
    gate: Gate = Gate()
    #: See ``HostEntry``.
    has_kept_proxy: bool = False

    @classmethod
    def of_modules(cls, host: str, modules: Sequence[ModuleResult], outlook: Mapping[str, Any]) -> HostChanges:
        """Return the record for the answer of a node. If a module has failed, it has only the error."""
        error = "; ".join(error_lines(modules)) if modules else "no module recorded a result"
        return cls(host, error=error) if error else cls(host, modules, JointResult.of(outlook))

    @property
    def by_module(self) -> dict[str, ModuleResult]:
        """The results by the name of their module."""
        return {module.name: module for module in self.modules}

    @property
    def needs_verdict(self) -> bool:
        """False if the run has only steps that cut no connection, and that no plan pins."""
        return bool(self.modules or self.harms or self.pins)

    def evidence(self) -> HostEvidence:
        """Return what a verdict needs of the record."""
        evidence = HostEvidence.of(self.modules, self.joint, self.shown)
        gate = evidence.gate if self.modules else self.gate
        return evidence._replace(turn=self.turn, harms=[*evidence.harms, *self.harms],
                                 gate=gate._replace(is_review=self.gate.is_review))
