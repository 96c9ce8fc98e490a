# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides what a change loses, and what is refused. It reads no node and no file.

The evidence of all hosts goes in, with what each refuses and accepts. One ``Verdict`` comes out.
"""

from __future__ import annotations
