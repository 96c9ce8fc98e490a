# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Prepares what a node gets.

The options of a task go in. The arguments of its module come out, with the cluster file and the archive of the code.
"""

from __future__ import annotations
