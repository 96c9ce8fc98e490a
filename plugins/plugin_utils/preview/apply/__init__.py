# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Imitates kubectl, Helm and the API server.

A manifest and the present object go in. The object that each tool would leave comes out, and the most harmful one.
"""

from __future__ import annotations
