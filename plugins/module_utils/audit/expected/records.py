# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a node's summary has about ``node_expect``. The controller judges the summaries of all nodes together."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

#: The topics of a summary: ``TracedEntries``, and with ``nodenet_connect`` a list of ``TriedConnection``.
TRACED, TRIED = "expectations", "tried_expectations"


class ExpectationOrder(NamedTuple):
    """What the controller asks a node."""

    #: The text of an ``ExpectationRequest``.
    request: str
    #: False if the user has selected some Services.
    has_all_services: bool = True
    #: ``TracedEntries.paths``. With it, the node is not audited, and opens the connections instead.
    traced: str = ""


class Doubt(NamedTuple):
    """Why a path of an entry can fail in the traces although the entry is met."""

    #: ``Expectation.text``.
    entry: str
    reason: str
    #: The pods whose paths count, as long as their nodes have them.
    lasting: Sequence[str] = ()
    #: Whether no trace of the entry proves anything.
    is_total: bool = False
    #: Whether the objects are known to be behind the cluster, so that real connections can go to the wrong place, too.
    is_changing: bool = False


class TracedEntries(NamedTuple):
    """The part of one node in all entries."""

    #: The text of its ``NodePaths``. Their old side has the present rules, and their new side the desired ones.
    paths: str
    doubts: Sequence[Doubt] = ()
    #: The modules whose plans are on the new side.
    planned: Sequence[str] = ()

    @classmethod
    def from_json(cls, fields: Sequence[Any]) -> TracedEntries:
        """Convert the lists that JSON makes of the tuples."""
        traced = cls(*fields)
        doubts = (Doubt(*doubt) for doubt in traced.doubts)
        return traced._replace(doubts=[doubt._replace(lasting=tuple(doubt.lasting)) for doubt in doubts])


class TriedConnection(NamedTuple):
    """The real connections from one client to one destination of an entry."""

    #: ``Expectation.text`` and ``ExpectedConnection.label``.
    entry: str
    label: str = ""
    address: str = ""
    is_frontend: bool = False
    #: Empty for the node's routes, and for the controller.
    source: str = ""
    has_worked: bool = False
    #: What they did, if they have kept failing.
    failure: str = ""
    #: Whether they were enough to meet each endpoint.
    is_complete: bool = False
    #: Why they were not opened, or prove nothing.
    gap: str = ""
    #: Whether their source was compared with ``seen_as``, and how it differs.
    has_seen_source: bool = False
    other_source: str = ""

    @classmethod
    def from_json(cls, fields: Mapping[str, Any]) -> TriedConnection:
        """Convert a result of ``_asdict``."""
        return cls(**fields)
