# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Chooses and judges the real connections of ``nodenet_connect``.

The cluster, and later the nodes' results and sightings, go in. Requests, observed paths and findings come out.
"""

from __future__ import annotations
