# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Looks up what a user asks about.

Names and the cluster's objects go in. The first packet comes out, with what the cluster says about its path.
"""

from __future__ import annotations
