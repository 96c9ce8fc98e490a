# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The Molecule scenario that users copy, and the files of ``molecule_init``.

A user's inventory, playbook and export go in. Containers, checks with real packets and a JUnit file come out.
"""

from __future__ import annotations
