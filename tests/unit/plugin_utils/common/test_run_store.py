# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the tasks of a run share."""

import re
from collections import Counter
from pathlib import Path

TOP = Path(__file__).parents[4]


def test_no_two_notes_share_a_folder():
    names = Counter(name for path in TOP.glob("plugins/**/*.py")
                    for name in re.findall(r'HostNotes\("(.*?)"\)', path.read_text()))
    assert names and [name for name, count in names.items() if count > 1] == []
