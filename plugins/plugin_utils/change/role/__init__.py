# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Adapts look, judge, report and write to the tasks of a role, in any number of plays and batches.

A task and its variables go in. Its result comes out, and one summary for the whole command.
"""

from __future__ import annotations
