# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the Nodes that still answer for a floating IP whose pod has moved to this node."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from ...announcements.link_answer import LinkAnswer
from ...announcements.link_answers import names_behind
from ...cluster.inside import ClusterAddresses
from ...cluster.lenient import mappings_among, value_at
from ...node_state.state import NodeState


def with_old_nodes(node: NodeState, answer: LinkAnswer, objects: Sequence[Any]) -> LinkAnswer:
    """Return an answer with the Nodes that have its MACs."""
    names = {address: str(value_at(item, "metadata", "name")) for item in mappings_among(list(objects))
             if item.get("kind") == "Node" for address in ClusterAddresses.of([item]).nodes}
    return answer._replace(old_nodes=names_behind(node, answer, names))
