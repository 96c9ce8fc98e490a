# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides what each host of a batch does next. ``transaction.py`` has the order of a write.

Ansible is the transport and the barrier. Each task of ``roles/node/tasks/batch.yml`` is one *round*: some hosts take
one step at the same time, and the next task begins when all have ended it. ``rounds.py`` asks the conductor once for
each task, and lets a ``Node`` take the step.
"""

from __future__ import annotations
