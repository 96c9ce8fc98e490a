# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What changes, previews, Molecule and diagnoses share. It imports none of them.

Ansible's variables, files and results go in. Checked values, cluster files and parts of reports come out.
"""

from __future__ import annotations
