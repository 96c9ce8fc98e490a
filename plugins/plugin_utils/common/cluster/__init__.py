# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads a cluster on the controller.

Files or a kubeconfig go in. A checked cluster file comes out, which has only the fields that modules read.
"""

from __future__ import annotations
