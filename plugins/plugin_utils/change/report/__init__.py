# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Shows a review. Only this package shortens its lists, or makes sentences of them.

The records of all hosts go into ``judge_fleet``. The summary, the page, Markdown, JUnit and ``plan.json`` come out.
"""

from __future__ import annotations
