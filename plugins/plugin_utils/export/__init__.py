# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Writes an export that can be committed: the playbook ``export``.

The objects of the API or of files go in. One sorted file comes out, with only the fields that the collection reads.
"""

from __future__ import annotations
