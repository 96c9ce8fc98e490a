# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Parsing what was written gives the original values, for random and for recorded rules."""

from __future__ import annotations

import re
from pathlib import Path
from random import Random

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import Table, Tables
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.save_format import Dump, parse
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.text import quote, split_words
from fuzz.budget import sample_size
from hypothesis import given, settings
from hypothesis import strategies as st
from support.fakes.kernel_model import save_text

DUMPS = sorted(Path(__file__).parents[3].glob("conformance/cases/*/*.rules"))
COUNTERS = re.compile(r"\[\d+:\d+\]")

SEEDS = st.integers(0, 2**32)
LETTERS = st.sampled_from("abzAZ09 -_:;/,.!#*[]\"'\\\té\u00a0\u2028\u20ac\U0001d11e")
NAMES = st.text(st.sampled_from("ABZaz09-_.:!#*[]'\\"), min_size=1, max_size=28)
#: Foreign rules may have line feeds in comments.
COMMENTS = st.text(LETTERS | st.just("\n"), max_size=40) | st.sampled_from((
    "a\nCOMMIT\n*nat", "\n:X - [0:0]\n-A X", "-j DROP", "\\", '"', "'"))


def in_quotes(text: str) -> str:
    """Quote a value like iptables-save. Unlike ``quote``, this accepts line feeds."""
    return '"' + re.sub(r"[\"'\\]", r"\\\g<0>", text) + '"'


RULES = st.sampled_from(("", "-j ACCEPT", "-s 192.0.2.1/32 -j RETURN")) | st.builds(
    lambda comment, name: f"-m comment --comment {in_quotes(comment)} -j {name}", COMMENTS, NAMES)


@st.composite
def random_tables(draw: st.DrawFn) -> Tables:
    tables = {}
    for name in draw(st.lists(st.sampled_from(("raw", "mangle", "nat", "filter")), unique=True)):
        chains = draw(st.dictionaries(NAMES, st.lists(RULES, max_size=4), max_size=6))
        policies = {chain: draw(st.sampled_from(("ACCEPT", "DROP"))) for chain in chains if draw(st.booleans())}
        tables[name] = Table(chains, policies)
    return tables


@pytest.mark.slow
@settings(max_examples=sample_size(100, 300))
@given(random_tables())
def test_f010_f012_saved_tables_are_parsed_unchanged(tables: Tables) -> None:
    again = parse(save_text(tables))
    assert again == tables
    assert Dump(save_text(tables)).notices == ()
    assert [list(table.chains) for table in again.values()] == [list(table.chains) for table in tables.values()]


@pytest.mark.parametrize("path", DUMPS, ids=lambda path: f"{path.parent.name}-{path.name}")
def test_recorded_dumps_are_parsed_without_loss(path: Path) -> None:
    text = path.read_text()
    lines = [line for line in COUNTERS.sub("[0:0]", text).splitlines() if not line.startswith("#")]
    assert save_text(parse(text)).splitlines() == lines


def test_recorded_dumps_exist() -> None:
    assert len(DUMPS) > 100


@given(st.lists(st.text(LETTERS)), SEEDS)
def test_f008_joined_words_are_split_again(words: list[str], seed: int) -> None:
    pick = Random(seed)
    line = "".join(pick.choice((" ", "  ", "\t")) + quote(word) for word in words)
    assert [value for value, _quoted in split_words(line)] == words
