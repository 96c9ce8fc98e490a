# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells which Nodes are out of service."""

from __future__ import annotations

from .view import NodeView


def is_unready(view: NodeView, name: str) -> bool:
    """Return whether a Node is known, and has a condition Ready that is not true."""
    node = view.cni.nodes.get(name)
    return node is not None and node.is_ready is False
