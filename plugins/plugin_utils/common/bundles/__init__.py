# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads archives and support bundles.

An archive or a directory goes in. The saved files and the state of each node come out.
"""

from __future__ import annotations
