# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks what the command line selects.

The pattern of hosts, tags and ``--start-at-task`` go in. An error comes out if they would skip a needed step.
The variables of the connections go in, too. A warning comes out if two hosts can be the same machine.
"""

from __future__ import annotations
