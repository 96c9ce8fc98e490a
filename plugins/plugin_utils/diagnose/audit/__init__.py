# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lets an audit keep up with a changing cluster, and packs the archive of ``collect``.

The events of the API and a node's result go in. Recent states of the objects come out, and whether to read again.
"""

from __future__ import annotations
