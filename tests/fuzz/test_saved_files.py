# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Listings of nftables and archives: no form changes their content, and damage gives a message."""

from __future__ import annotations

import json
import os
import tempfile
from contextlib import suppress
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.module_utils.files.content import InputError, InputFile, to_utf8
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.listing import parse_table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.saved.nftables import read_nftables
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.bundles.archive import unpack_archive
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.sources import load_cluster
from fuzz.budget import counted, fuzzed
from hypothesis import given
from hypothesis import strategies as st
from support.generators.saved_forms import EDITS, ENCODINGS, PACKINGS, SURROUNDINGS, pack_files
from support.samples.builders import service

TESTS = Path(__file__).parents[1]
LISTINGS = st.sampled_from(sorted(TESTS.glob("conformance/cases/s*/*.nft.v?"))).map(Path.read_text)
WORDS = st.sampled_from(["match", "left", "right", "op", "set", "elem", "concat", "&", "dnat", "addr", "port", "jump",
                         "target", "vmap", "key", "data", "limit", "xt", "}\n", "{", "", "\ud800"])
VALUES = st.recursive(WORDS | st.integers() | st.none() | st.booleans(),
                      lambda inner: st.lists(inner, max_size=2) | st.dictionaries(WORDS, inner, max_size=3))
NAMES = st.lists(st.sampled_from(["..", ".", "", "a", "b\\..", "sos_commands", "\x1b\n"]), max_size=5).map("/".join)


def one_of(table):
    return st.sampled_from(list(table.values()))


@fuzzed()
@given(LISTINGS, one_of(EDITS), one_of(SURROUNDINGS), one_of(ENCODINGS))
@counted
def test_no_form_changes_a_listing(text, edit, around, encode):
    [found] = read_nftables(to_utf8(encode(f"{around[0]}{edit(text)}\n{around[1]}")).decode(), []).values()
    assert parse_table(found) == parse_table(text)


@fuzzed()
@given(LISTINGS, st.data())
@counted
def test_a_listing_without_its_beginning_or_end_is_refused(text, data):
    at = data.draw(st.integers(len("table ip"), len(text) - 2))
    for part in (text[:at], text[at:]):
        with pytest.raises(InputError, match="at line"):
            read_nftables(part, [])


@fuzzed()
@given(st.lists(VALUES, max_size=3))
@counted
def test_any_json_gives_its_table_or_a_message(statements):
    place = {"family": "ip", "table": "t"}
    text = json.dumps({"nftables": [{"table": {**place, "name": "t"}}, {"chain": {**place, "name": "c"}},
                                    {"rule": {**place, "chain": "c", "expr": statements}}]})
    with suppress(InputError):
        assert list(parse_table(read_nftables(text, [])["ip t"]).chains) == ["c"]


@fuzzed()
@given(st.lists(NAMES, min_size=1, max_size=4), st.sampled_from(PACKINGS[1:]))
@counted
def test_no_name_leads_outside_the_directory(names, packing):
    with tempfile.TemporaryDirectory() as top:
        path = pack_files(Path(top, "c"), {f"{name}/{at}.json": "{}" for at, name in enumerate(names)}, packing)
        folder = os.path.join(top, *"unpacked")
        found = unpack_archive(InputFile(path, path), folder)
        assert list(map(os.path.dirname, found.values())) == [folder] * len(names)
        assert {str(one) for one in Path(top).rglob("*") if one.is_file()} == {path, *found.values()}


@fuzzed()
@given(st.sampled_from(PACKINGS[1:]), st.booleans(), st.data())
@counted
def test_a_damaged_bundle_gives_all_objects_or_a_message(packing, is_cut, data):
    items = [service(f"s{number}") for number in range(3)]
    with tempfile.TemporaryDirectory() as top, suppress(ClusterFileError):
        path = Path(pack_files(Path(top, "c"), {f"b/cluster-resources/services/{at}.json": json.dumps([one])
                                                for at, one in enumerate(items)}, packing))
        content = path.read_bytes()
        at = data.draw(st.integers(0, len(content) - 1))
        # Only compressed tar files have a checksum of everything.
        rest = b"" if is_cut or "tar." not in packing else bytes([content[at] ^ 1]) + content[at + 1:]
        path.write_bytes(content[:at] + rest)
        assert load_cluster([str(path)]) == items
