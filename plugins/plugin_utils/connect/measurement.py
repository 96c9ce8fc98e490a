# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The result of the connections from one node to another, or to the cluster's DNS, as verify.json stores it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ...module_utils.diagnosis.summary import Summary

#: Topics of a node's summary: its measurements by family, and why it has none.
MEASURED, NOT_MEASURED = "measured", "not_measured"

#: ``FAILS``: twice, although both nodes let it pass and the endpoint answered its own node before and after.
WORKS, FAILS, PROBABLY_FAILS = "works", "fails", "probably fails"
#: ``STOPPED``: by a rule or route that a trace has found. ``UNCLEAR``: no reply, which can be intended.
STOPPED, DENIED, UNCLEAR, UNTESTED = "stopped", "denied", "unclear", "not tested"
#: The DNS answers with SERVFAIL.
ERRORS = "errors"
#: Further topics: ``Measurement`` for the connections to a cluster IP, and ``PlacedLoss``.
TO_SERVICE, LOSSES = "to_service", "losses"


class Measurement(NamedTuple):
    """docs/findings.md describes the fields."""

    #: The name of the other Node; empty for the DNS.
    peer: str
    result: str
    #: For people.
    detail: str = ""
    source: str = ""
    destination: str = ""
    #: The result of full-sized packets, with its own text.
    large: str = UNTESTED
    large_detail: str = ""

    @classmethod
    def from_json(cls, fields: Mapping[str, Any]) -> Measurement:
        """Convert a result of ``_asdict``. Raises ``KeyError`` and ``TypeError``."""
        return cls(*(str(fields[name]) for name in cls._fields))


def measurements_in(summary: Summary) -> list[tuple[str, Measurement]]:
    """Return the measurements of a node, each with its family."""
    return [(family, Measurement.from_json(fields)) for family, entries in summary.get(MEASURED, {}).items()
            for fields in entries]


class PlacedLoss(NamedTuple):
    """A failed connection that was followed. docs/findings.md describes the fields."""

    #: The name of the other Node; empty for a cluster IP.
    peer: str
    #: Such as ``node1 to node2``.
    title: str
    is_dns: bool
    result: str
    place: str
    nodes: Sequence[str]
    detail: str
    steps: Sequence[str]


def losses_in(summary: Summary) -> list[tuple[str, PlacedLoss]]:
    """Return the followed connections of a node, each with its family."""
    return [(family, PlacedLoss(**fields)) for family, entries in summary.get(LOSSES, {}).items() for fields in entries]
