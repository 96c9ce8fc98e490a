# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the modules of one host, in as few executions as possible.

The host's variables go in. The result of each module comes out, and from a check also the host's typed record.
"""

from __future__ import annotations
