# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads and checks the variables of roles and playbooks.

A host's raw variables go in. Typed values and the options of modules come out, or an error that names the variable.
"""

from __future__ import annotations
