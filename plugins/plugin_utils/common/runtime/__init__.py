# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Adapts the collection to ansible-core. Apart from plugins, only this package uses its private names.

Ansible's objects go in. Plain values and the results of executions come out, alike in all supported versions.
"""

from __future__ import annotations
