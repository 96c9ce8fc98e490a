# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Collects the checks of a user's scenario, and what they leave out."""

from __future__ import annotations

import glob
import json
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from ...module_utils.messages import first_names
from ...module_utils.trace.model.ranges import ANY, Ranges
from .nodes import Node
from .settings import Settings

#: Seconds to wait for a reply or a refusal. Machines of CI can be slow.
_TIMEOUT = 5
#: The kind of the checks of ``node_expect``.
EXPECTATION = "expectation"
#: How the kinds of the checks of ``node_ingress`` begin.
GETS_IN, KEPT_OUT = "gets in", "is kept out"


@dataclass(frozen=True)
class Check:
    """Requests that one node must handle in a certain way."""

    host: str
    #: What is tested, such as "node port".
    kind: str
    #: The Service, pool, floating IP or range.
    subject: str
    name: str
    #: The node, or the gateway, whose container sends the requests.
    sender: str
    #: The check in the format of packets.py.
    request: dict[str, Any]
    #: The addresses of the clients outside for which it expects the same.
    clients: Ranges = ANY

    @property
    def is_of_filter(self) -> bool:
        """Whether it only tests if ``node_ingress`` lets a connection pass."""
        return self.kind.startswith((GETS_IN, KEPT_OUT))

    @property
    def must_pass(self) -> bool:
        """Whether no rule may stop its requests."""
        return "replies_from" in self.request or self.kind.startswith(GETS_IN)

    @property
    def servers(self) -> list[str]:
        """``ADDRESS PORT`` of each server that must reply, or must not."""
        return [*self.request.get("replies_from", ()), *self.request.get("no_reply_from", ())]


class FailureCause(NamedTuple):
    """What a trace says about a check that has failed."""

    host: str
    text: str


@dataclass
class Checks:
    """The checks, and the names of what is not tested by reason."""

    settings: Settings
    all: list[Check] = field(default_factory=list)
    left_out: dict[str, set[str]] = field(default_factory=lambda: defaultdict(set))
    #: The checks that fail without a packet, each with the reason.
    failed: list[tuple[Check, str]] = field(default_factory=list)

    def fail(self, node: Node, kind: str, subject: str, reason: str) -> None:
        """Add a check that the export has decided, unless the user skips it."""
        check = Check(node.host, kind, subject, f"{subject}: {kind}", "", {})
        if self.settings.skips(subject) or self.settings.skips(check.name):
            self.left_out["by the setting skip"].add(check.name)
        else:
            self.failed.append((check, reason))

    def add(self, node: Node, kind: str, subject: str, sender: tuple[str, str], to: str,
            request: dict[str, Any], clients: Ranges = ANY) -> None:
        """Add a check unless the user skips it. ``sender`` is the container, and the pod in it or an empty text."""
        name = f"{subject}: {kind}, {to}"
        if self.settings.skips(subject) or self.settings.skips(name):
            self.left_out["by the setting skip"].add(subject if self.settings.skips(subject) else name)
            return
        waits = {} if request.keys() & {"dropped", "blocked", "no_reply_from"} else {"timeout": _TIMEOUT}
        self.all.append(Check(node.host, kind, subject, name, sender[0], {"from": "/".join(sender), "to": to,
                                                                          **waits, **request}, clients))


def ways_out(failed: Sequence[Check]) -> list[str]:
    """Return what lets a run pass if these checks are meant to fail."""
    expected = sorted({check.subject for check in failed if check.kind == EXPECTATION})
    patterns = sorted({f"{glob.escape(check.subject)}: {check.kind}*" for check in failed if check.kind != EXPECTATION})
    advice = []
    if expected:
        advice.append(f"If this is intended, correct or remove these entries of node_expect: {first_names(expected)}")
    if patterns:
        advice.append(f"If this is intended, add these patterns to skip in settings.yml: {json.dumps(patterns)}")
    return advice
