# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the effects that a comparison of rules cannot show, such as those on an Ingress or a policy.

The objects before and after a change go in. A ``Remark`` for each loss, warning or unknown effect comes out.
"""

from __future__ import annotations
