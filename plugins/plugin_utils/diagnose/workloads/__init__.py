# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the Pods, Namespaces and policies that audits and ``explain`` need.

The API or an export goes in. The part that concerns each node comes out.
"""

from __future__ import annotations
