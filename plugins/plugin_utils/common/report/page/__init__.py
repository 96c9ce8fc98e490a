# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Renders the page of a report.

Groups of hosts with their changes go in. One HTML file comes out, which needs no other file.
"""

from __future__ import annotations
