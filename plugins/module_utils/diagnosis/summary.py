# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The few facts that a node returns with its audit, for the checks across nodes in ``plugin_utils/diagnose/across``.

A summary must not grow with the cluster. So each node compares its own routes and entries with the cluster's objects,
and returns only the exceptions and a small sample. Only the traces for ``node_expect`` grow, with their endpoints.
``verify.json`` stores the summaries, so that ``merge_reports`` can repeat the checks with the nodes of all its audits.
"""

from __future__ import annotations

from typing import Any, NamedTuple

#: The key of a summary that has the name of the Node.
NODE = "node"
#: The name of the Node, and for each topic the values of its :class:`Fact` by address family.
Summary = dict[str, Any]


class Fact(NamedTuple):
    """One part of a summary. A check yields it beside its findings."""

    #: ``verify.json`` stores the value under this name. A value of another form needs a new name.
    topic: str
    #: What JSON can hold, usually a named tuple. Its size must not grow with the cluster.
    value: Any

    def add_to(self, summary: Summary, family: str = "") -> None:
        """Add the fact to a summary. ``family``: empty if it concerns the whole node."""
        summary.setdefault(self.topic, {})[family] = self.value
