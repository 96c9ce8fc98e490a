# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the controller asks a node about expectations, and what it gets back. Both travel as JSON lists."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from enum import IntEnum
from typing import Any, NamedTuple

#: The key of the results in an outlook.
EXPECTED = "expectations"


class Grade(IntEnum):
    """How far a connection is from its expectation. A run breaks the expectation if it raises the grade."""

    MET = 0
    UNKNOWN = 1
    #: It works, but with another source or receiver.
    DIFFERENT = 2
    PARTLY_FAILED = 3
    FAILED = 4


class ExpectationRequest(NamedTuple):
    """The expectations of one host, and what only the controller knows."""

    #: The fields of each ``Expectation``, and whether its key ``via`` selects the host.
    entries: Sequence[tuple[Sequence[Any], bool]]
    #: What the host may be called in the cluster, the most likely name first.
    node_names: Sequence[str]
    #: The module that has the objects of the cluster, and its options.
    module: str
    options: Mapping[str, Any]
    #: The node by address, for the pods of this node and for those that the entries name.
    pods: Mapping[str, str] = {}
    #: See ``Viewpoint``.
    named_pods: Mapping[str, Sequence[str]] = {}
    has_all_pods: bool = False
    #: The sysctls that the run sets to 1.
    sysctls: Sequence[str] = ()
    #: False if another role or other tags write a part of the node's rules.
    has_all_modules: bool = True
    #: Whether the node is to have no rules. Only what the removal breaks is then of interest.
    is_retired: bool = False


class ExpectationResult(NamedTuple):
    """The answer of one node for one connection of an expectation, or for all of them."""

    #: ``Expectation.text`` and ``Expectation.subject``.
    text: str
    subject: str
    #: The ``Grade`` after the run; None if no connection passes this node.
    grade: int | None = None
    is_broken: bool = False
    #: ``ExpectedConnection.label``; empty for all connections.
    label: str = ""
    #: Why the expectation is not met, with the deciding rule.
    reason: str = ""
    #: The Service that the objects lack, or whose frontend they lack. The run may be removing its rules.
    missing_service: str = ""
    #: The address that the node no longer translates. That breaks nothing if another node takes it over.
    released_address: str = ""
