# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Follows a connection from node to node.

A question and the states of nodes go in. The predicted paths come out, with each hop shown, refuted or open.
"""

from __future__ import annotations
