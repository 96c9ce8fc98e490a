# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Takes the nodes of a batch through a guarded write, and selects the run that a rollback undoes.

A verdict and the settings of a window go in. The outcome of each host comes out, with the commands that undo it.
"""

from __future__ import annotations
