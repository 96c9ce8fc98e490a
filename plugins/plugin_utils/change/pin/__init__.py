# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Ties a write to the plan that was reviewed.

The settings and results of a host go in. What a plan stores of them comes out, or later how they differ from it.
"""

from __future__ import annotations
