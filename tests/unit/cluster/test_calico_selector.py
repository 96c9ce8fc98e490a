# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Calico's label selectors."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.calico_selector import selects

LABELS = {"zone": "eu-1", "example.com/gpu": "", "in": "x"}


@pytest.mark.parametrize("selector", [
    "all()", "global( )", "zone == 'eu-1'", 'zone=="eu-1"', "zone != 'eu-2'", "rack != 'a'", "has(zone)",
    "has( example.com/gpu )", "!has(rack)", "!!has(zone)", "zone in {'eu-2', 'eu-1'}", "zone in {'eu-1',}",
    "rack not in {'a'}", "zone notin {}", "zone contains 'u-'", "zone starts with 'eu'", "zone startswith 'eu'",
    "zone ends with '1'", "in == 'x'", " ( zone == 'a' || has(in) ) && !has(rack)\t",
    "has(zone) || has(rack) && has(rack)", "!(has(rack) || has(disk))",
])
def test_selectors_that_match(selector: str) -> None:
    assert selects(selector, LABELS)
    assert not selects(f"!({selector})", LABELS)


@pytest.mark.parametrize(("selector", "problem"), [
    ("", "ends without label"), ("zone", "ends without operator"), ("zone = 'a'", "has no operator before \" = 'a'\""),
    ("zone == a", "has no text in quotes"), ("zone == 'a", "has no text in quotes"), ("zone in 'a'", "opening brace"),
    ("zone in {'a' 'b'}", "closing brace"), ("zone inn {'a'}", "operator"), ("(has(zone)", "closing parenthesis"),
    ("has(zone) has(in)", "has no operator before ' has(in)'"), ("has(zone) &&", "ends without label"),
    ("!= 'a'", "label"), ("(" * 5000, "too many parentheses"),
])
def test_invalid_selectors_are_refused(selector: str, problem: str) -> None:
    with pytest.raises(ValueError, match="^(has|ends)") as error:
        selects(selector, LABELS)
    assert problem in str(error.value)
