# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps what a review has found until all hosts can be judged together.

The task of each host puts in one ``HostChanges``. The task that judges takes out those of all hosts.
"""

from __future__ import annotations
