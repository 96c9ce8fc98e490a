# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Explains what happens to one connection.

A source and a destination go in. The answer comes out, with the deciding rule, a fix and a page.
"""

from __future__ import annotations
