# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The result of the connections from one node to another, or to the cluster's DNS, as verify.json stores it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ....module_utils.diagnosis.summary import Summary
from ....module_utils.text_enum import TextEnum
from .observed import Place

#: Topics of a node's summary: its measurements by family, and why it has none.
MEASURED, NOT_MEASURED = "measured", "not_measured"
#: Further topics: ``Measurement`` for the connections to a cluster IP, and ``PlacedLoss``.
TO_SERVICE, LOSSES = "to_service", "losses"


class Result(TextEnum):
    """What real packets prove."""

    WORKS = "works"
    #: Twice, although both nodes let it pass and the endpoint answered its own node before and after.
    FAILS = "fails"
    PROBABLY_FAILS = "probably fails"
    #: By a rule or route that a trace has found.
    STOPPED = "stopped"
    DENIED = "denied"
    #: No reply, which can be intended.
    UNCLEAR = "unclear"
    UNTESTED = "not tested"
    #: The DNS answers with SERVFAIL.
    ERRORS = "errors"

    @classmethod
    def _missing_(cls, value: object) -> Result:
        # A merge can read the report of a newer release.
        return cls.UNCLEAR


class Measurement(NamedTuple):
    """verify.json has the fields: see docs/reports.md."""

    #: The name of the other Node; empty for the DNS.
    peer: str
    result: Result
    #: For people.
    detail: str = ""
    source: str = ""
    destination: str = ""
    #: The result of full-sized packets, with its own text.
    large: Result = Result.UNTESTED
    large_detail: str = ""

    @classmethod
    def from_json(cls, fields: Mapping[str, Any]) -> Measurement:
        """Convert a result of ``_asdict``. Raises ``KeyError`` and ``TypeError``."""
        texts = {name: str(fields[name]) for name in cls._fields}
        return cls(result=Result(texts.pop("result")), large=Result(texts.pop("large")), **texts)


def measurements_in(summary: Summary) -> list[tuple[str, Measurement]]:
    """Return the measurements of a node, each with its family."""
    return [(family, Measurement.from_json(fields)) for family, entries in summary.get(MEASURED, {}).items()
            for fields in entries]


class PlacedLoss(NamedTuple):
    """A failed connection that was followed. verify.json has the fields: see docs/reports.md."""

    #: The name of the other Node; empty for a cluster IP.
    peer: str
    #: Such as ``node1 to node2``.
    title: str
    is_dns: bool
    result: Result
    place: Place
    nodes: Sequence[str]
    detail: str
    steps: Sequence[str]
    fix: str = ""
    #: The code of a rule or route that certainly is the cause.
    code: str = ""
    #: Only full-sized packets are lost, and no MTU is the reason.
    is_large: bool = False


def losses_in(summary: Summary) -> list[tuple[str, PlacedLoss]]:
    """Return the followed connections of a node, each with its family."""
    return [(family, PlacedLoss(**fields)._replace(result=Result(fields["result"]), place=Place(fields["place"])))
            for family, entries in summary.get(LOSSES, {}).items() for fields in entries]
