# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the faults that show only between nodes, such as different MTUs.

The node summaries of an audit go in. Findings for the nodes that differ come out.
"""

from __future__ import annotations
