# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The controller's part of ``verify``, ``explain`` and ``collect``. It changes no rules.

The cluster and the states of its nodes go in. Findings and answers come out.
"""

from __future__ import annotations
