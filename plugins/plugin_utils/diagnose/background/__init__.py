# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs a process that outlives its task, for the recorder of changes and the pods of an audit.

Requests of later tasks go in, and the answers of that process come out.
"""

from __future__ import annotations
