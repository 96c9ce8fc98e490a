# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Files that a shell, a terminal or an option has changed are read like the plain ones."""

from __future__ import annotations

import json

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_files import SavedState
from ansible_collections.metal.nodenet.plugins.plugin_utils.cluster.sources import load_cluster
from support.builders import service

LISTING = "table inet guard {\n\tchain c {\n\t\ttype filter hook input priority 5; policy accept;\n\t\tdrop\n\t}\n}\n"


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"])
@pytest.mark.parametrize("dump", [json.dumps, yaml.safe_dump])
def test_no_encoding_hides_a_file_in_a_cluster_directory(tmp_path, encoding, dump):
    (tmp_path / "a.json").write_text(json.dumps(service("a")))
    (tmp_path / "b.yml").write_text(dump(service("b")), encoding=encoding)
    assert load_cluster([str(tmp_path)]) == [service("a"), service("b")]


@pytest.mark.parametrize("text", [LISTING.replace("{\n", "{ # handle 1\n").replace("drop", "drop # handle 2"),
                                  LISTING.expandtabs(8), LISTING.expandtabs(2)])
def test_listings_of_nft_with_handles_or_spaces(tmp_path, text):
    (tmp_path / "n.nft").write_text(text)
    assert SavedState(str(tmp_path / "n")).table("inet", "guard").chains["c"].rules == ["drop"]
