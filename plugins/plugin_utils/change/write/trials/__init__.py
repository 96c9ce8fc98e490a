# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tries the connections of ``node_expect``, and the built-in ones, around the write of a batch.

The hosts whose rules change go in. They, a few other hosts and the controller open connections before and after the
write. One decision for the whole batch comes out, and a line about each expectation.
"""

from __future__ import annotations
