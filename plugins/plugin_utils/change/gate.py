# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the variables of one host refuse, and which subjects they accept."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from ...module_utils.trace.compare.effects import LOSSES
from ..common.report.results import ACCEPTED, REFUSED_EFFECTS
from ..common.resolver import resolve
from ..common.settings import Variables

_REFUSING = ("nodenet_refuse", "node_refuse", "kube_nat_refuse", "calico_nat_refuse")
_ACCEPTING = ("nodenet_accept", "node_accept")


class Gate(NamedTuple):
    """The demands of one host on a verdict."""

    #: Values of the option ``refuse``.
    refused: Sequence[str] = ()
    #: Subjects, and patterns for them.
    accepted: Sequence[str] = ()

    @classmethod
    def of(cls, variables: Variables) -> Gate:
        """Return the gate of a plan or a run. Modules refuse other effects themselves. Raises ``AnsibleActionFail``."""
        return cls([LOSSES] if refuses_losses(variables) else [], accepted_subjects(variables))

    def as_fields(self) -> dict[str, Any]:
        """Return the keys that a recorded result gets."""
        return {REFUSED_EFFECTS: list(self.refused), ACCEPTED: list(self.accepted)}


def refuses_losses(variables: Variables) -> bool:
    """Return whether the variables of a host refuse the losses of all its modules together."""
    return LOSSES in _entries(variables, _REFUSING)


def accepted_subjects(variables: Variables) -> list[str]:
    """Return the subjects and patterns that the variables of a host accept."""
    return _entries(variables, _ACCEPTING)


def _entries(variables: Variables, names: Iterable[str]) -> list[str]:
    return list(dict.fromkeys(entry.strip() for name in names for entry in resolve(variables, name)))
