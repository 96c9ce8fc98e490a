# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Traces packets without Ansible."""

from __future__ import annotations

from ansible_collections.metal.nodenet.plugins.module_utils.commands.packet_trace import TraceOptions, trace_node


def trace_state(node, params):
    """Return the result of ``packet_trace`` for any node state. Missing parameters get their defaults."""
    return trace_node(node, TraceOptions.from_some(params))
