# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the other packages of the preview in their order.

The cluster, the base and the head go in. A ``Proposal`` comes out: the objects before and after, and the remarks.
"""

from __future__ import annotations
