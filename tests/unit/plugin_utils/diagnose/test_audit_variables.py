# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The page of findings is complete."""

from __future__ import annotations

import re

from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.all_codes import audit_codes
from support.harness.fleet import TOP


def test_each_finding_is_documented_with_its_severity():
    rows = re.findall(r"^#### ([a-z-]+)\n\n`(error|broken|drift|unknown|info|note|warning)`: ",
                      (TOP / "docs/findings.md").read_text(), re.MULTILINE)
    assert dict(rows) == {name: code.severity for name, code in audit_codes().items()}
