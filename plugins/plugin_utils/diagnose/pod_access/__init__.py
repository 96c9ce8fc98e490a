# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reaches nodes through pods, for ``nodenet_access: pod``.

A kubeconfig and the names of nodes go in. A connection to each comes out. The pods are deleted at the end.
"""

from __future__ import annotations
