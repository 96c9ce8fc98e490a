# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the reports of plans and audits share.

The results of modules go in. Groups of equal hosts come out, as text for the terminal, Markdown and JUnit.
"""

from __future__ import annotations
