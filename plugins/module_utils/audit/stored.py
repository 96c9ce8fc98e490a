# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The findings of an audit that compares a node with its last-applied configurations."""

from __future__ import annotations

from collections.abc import Sequence

from ..finding import NOTE, UNKNOWN, Code, Finding

#: The fact of a node state that has the content of each configuration's file, by module.
STORED = "last-applied configurations"
STORED_COMPARED = Code(
    "stored-compared", NOTE, "no variable describes these modules, so their rules are compared with the node's "
    "last-applied configuration", "To compare them with your inventory, audit with its variables", whole_node=True)
NOTHING_STORED = Code(
    "nothing-stored", UNKNOWN, "no module has input, and the node has stored no rules that the collection writes. That "
    "fails an audit only if it holds for all nodes",
    "Set node_cluster or nodenet_cluster_api, or a list such as node_egress. If the role has written the node with "
    "another node_state_dir, set that")


def compared_with_stored(modules: Sequence[str]) -> Finding:
    """Return the note that names these modules."""
    return STORED_COMPARED.finding("compared with what the node has stored, because no variable describes them",
                                   modules)
