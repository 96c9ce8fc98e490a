# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reviews and writes a change, for the roles, ``plan``, ``apply`` and ``rollback``.

Variables and the cluster go in. ``look`` makes a record of each host, ``judge`` makes one verdict of all records,
``report`` shows it, and ``write`` changes the nodes. ``pin`` ties a write to a saved review.
"""

from __future__ import annotations
