# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""An audit takes each option from the variable that the roles pass to it."""

from __future__ import annotations

import re

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.plugin_utils.all_codes import audit_codes
from support.fleet import TOP


@pytest.mark.parametrize("role", ["kube_nat", "calico_nat", "prerequisites"])
def test_the_role_node_keeps_the_defaults_that_it_does_not_derive(role):
    main, node = (yaml.safe_load((TOP / f"roles/{role}/defaults/{name}.yml").read_text()) for name in ("main", "node"))
    assert node == main | {name: value for name, value in node.items() if "{{" in str(value)}


def test_each_finding_is_documented_with_its_severity():
    rows = re.findall(r"^\| `([a-z-]+)` \| (error|broken|drift|unknown|info|note|warning) \|",
                      (TOP / "docs/findings.md").read_text(), re.MULTILINE)
    assert dict(rows) == {name: code.severity for name, code in audit_codes().items()}
