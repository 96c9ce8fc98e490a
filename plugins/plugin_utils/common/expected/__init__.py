# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides which entries of ``node_expect`` a run meets or breaks.

The traces of all nodes go in, before and after the run. A result for each entry and host comes out.
"""

from __future__ import annotations
