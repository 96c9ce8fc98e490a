# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the entries of an inventory must do to packets: pools, floating IPs, blocked ranges, egress and ingress."""

from __future__ import annotations
