# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The outline of a plan: its changes without the rules that select endpoints. Pure functions."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ...netfilter.rules.compare import changed_rules

#: What a service port must have for a part of its rules to exist.
ENDPOINTS = "endpoints"
LOCAL_ENDPOINTS = "local endpoints"

_FRONTEND = "frontend"
#: The words of a rule that identify a service port, in both modes.
_IDENTITY = re.compile(r"(?:-d|daddr|dport) \S+|\b(?:tcp|udp|sctp)\b|-[A-Z2-7]{16}\b|-[A-Z2-7]{8}-\S+")


class Frontend(NamedTuple):
    """An address and port of a service port. A node has a rule for it with and without endpoints."""

    service: str
    #: Empty for a node port.
    address: str
    protocol: str
    port: str


class Part(NamedTuple):
    """Lines of one chain or set, before and after a run. None: it does not exist."""

    #: The service port, or the name of the chain or set.
    subject: str
    #: What a diff shows before each line.
    place: str
    before: Sequence[str] | None
    after: Sequence[str] | None
    #: ``ENDPOINTS`` or ``LOCAL_ENDPOINTS``; empty if the part always exists.
    needs: str = ""


class Outline(NamedTuple):
    """One address family in one dataplane."""

    label: str
    before: set[Frontend]
    after: set[Frontend]
    #: The service ports that have endpoints on the node, and those whose endpoints the run changes.
    served: set[str]
    moved: set[str]
    parts: Sequence[Part]


class Change(NamedTuple):
    """One line that a reviewer sees."""

    label: str
    subject: str
    #: ``+`` or ``-``.
    sign: str
    line: str
    #: For a rule that exists only with endpoints: the rule without the identity of its service port. An option changes
    #: such rules in all service ports that have endpoints at that time.
    pattern: str = ""

    @property
    def is_frontend(self) -> bool:
        """Whether the line describes a frontend instead of a rule."""
        return self.line.startswith(_FRONTEND)

    @property
    def address(self) -> str:
        """The address of a frontend, which is ``node`` for a node port, or the first word of an element of a set."""
        return self.line.removeprefix(f"{_FRONTEND} ").removeprefix(f"set {self.subject}: ").partition(" ")[0]


def changes_of(outline: Outline) -> Iterator[Change]:
    """Yield the changes that moving endpoints do not cause."""
    for sign, frontends in (("-", outline.before - outline.after), ("+", outline.after - outline.before)):
        for one in sorted(frontends):
            yield Change(outline.label, one.service, sign,
                         f"{_FRONTEND} {one.address or 'node'} port {one.port}/{one.protocol}")
    old, new = _services(outline)
    for part in outline.parts:
        lacks_endpoints = part.subject not in outline.served or (part.needs == LOCAL_ENDPOINTS and part.before is None)
        if part.needs and (part.subject not in new or (part.subject in old and lacks_endpoints)):
            continue
        for sign, lines in zip("-+", _changed_lines(part)):
            for line in lines:
                # Ansible refuses results with bytes that are not UTF-8.
                texts = (part.subject, sign, f"{part.place} {line}", _IDENTITY.sub("*", line) if part.needs else "")
                yield Change(outline.label, *(text.encode(errors="backslashreplace").decode() for text in texts))


def moved_services(outline: Outline) -> set[str]:
    """Return the service ports that stay, and get other endpoints."""
    return outline.moved.intersection(*_services(outline))


def _services(outline: Outline) -> list[set[str]]:
    return [{one.service for one in frontends} for frontends in (outline.before, outline.after)]


def _changed_lines(part: Part) -> tuple[Sequence[str], Sequence[str]]:
    """Return the removed and the added lines; all lines if only their order differs."""
    before, after = ([] if lines is None else list(lines) for lines in (part.before, part.after))
    if not before and not after and (part.before is None) != (part.after is None):
        return ([], ["(chain)"]) if part.before is None else (["(chain)"], [])
    removed, added = changed_rules(before, after)
    return (removed, added) if removed or added or before == after else (before, after)
