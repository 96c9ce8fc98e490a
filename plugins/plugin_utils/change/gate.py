# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the variables of one host refuse, and which subjects they accept."""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from fnmatch import fnmatchcase
from ipaddress import ip_network
from typing import Any, NamedTuple

from ...module_utils.trace.compare.effects import LOSSES
from ..common.report.results import ACCEPTED, REFUSED_EFFECTS
from ..common.resolver import resolve
from ..common.settings import Variables

_REFUSING = ("nodenet_refuse", "node_refuse", "kube_nat_refuse", "calico_nat_refuse")
_ACCEPTING = ("nodenet_accept", "node_accept")
_is_plain = re.compile(r"[\w./:-]+").fullmatch
#: Ansible would evaluate a template in an extra variable, and a terminal would obey control characters.
_NOT_IN_COMMANDS = re.compile(r"[{}\x00-\x1f\x7f-\x9f]+")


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


class AcceptedNames:
    """Finds the entries of a gate that cover a subject. Only ``*`` is special in an entry."""

    def __init__(self, entries: Collection[str]) -> None:
        self._patterns = {entry: re.sub(r"[\[?]", r"[\g<0>]", entry) for entry in entries if "*" in entry}
        self._by_name: dict[str, list[str]] = {}
        for entry in entries:
            self._by_name.setdefault(_usual_form(entry), []).append(entry)

    def covering(self, names: Collection[str]) -> set[str]:
        """Return the entries that match one of the names of a subject."""
        return {*(entry for name in names for entry in self._by_name.get(_usual_form(name), ())),
                *(entry for entry, pattern in self._patterns.items() for name in names if fnmatchcase(name, pattern))}


def _usual_form(name: str) -> str:
    """Return one spelling for each address and network."""
    with suppress(ValueError):
        return str(ip_network(name))
    return name


def accept_option(subjects: Iterable[str]) -> str:
    """Return the arguments of ``ansible-playbook`` that accept these subjects, for a shell."""
    names = sorted({_NOT_IN_COMMANDS.sub("*", subject) for subject in subjects})
    if all(map(_is_plain, names)):
        return f"-e {_ACCEPTING[0]}={','.join(names)}"
    return f"-e {shlex.quote(json.dumps({_ACCEPTING[0]: names}))}"
