# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The summary of a preview says what a manifest did to connections with a real Felix."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from support.drivers.previews import previewed, sentences

FOLDER = Path(__file__).with_name("previews")
#: What a line of the summary must say, and whether that line is red. No other case has a red line.
LINES = {
    "r01": ("vxlanMode Always → Never.*lose the other nodes", True),
    "r02": ("vxlanMode Always → Never.*lose the other nodes", True),
    "r03": ("deleted.*lose the other nodes", True),
    "r04": ("rack-1.*lies inside.*crashes", True),
    "r05": (r"eth\+.*crashes", True),
    "r06": ("203.0.113.130/26.*Felix ignores the whole BGPConfiguration", True),
    "r07": ("203.0.113.130/26.*Felix ignores the whole BGPConfiguration", True),
    "r08": ("nat_port_range not set → 20000:20099 on node2", False),
    "r09": ("dataplane nftables → iptables on node1", False),
    "r12": ("Installation default.*the operator derives Calico's pools", False),
    "r13": ("198.51.100.0/24.*no longer count as the outside", False),
    "r14": ("exclusions pools_and_hosts → pools on node1", False),
    "r15": ("blocked range 10.96.0.0/12 is added", False),
    "r16": (r"interface_filter not set → eth\+", False),
}
#: Felix fails, although no connection of the probes that worked does.
WITHOUT_BROKEN_PROBE = ("r04", "r06", "r07")


def preview_of(name, folder):
    (path,) = FOLDER.glob(f"{name}-*.json")
    case = json.loads(path.read_text())
    items = [*json.loads((FOLDER / "cluster.json").read_text())["items"], *case["objects"]]
    side = "deleted" if case["kubectl"].endswith(" deleted") else "head"
    return case, previewed(folder, items, **{side: [case["manifest"]]}, mode=case["kube_proxy_mode"])


@pytest.mark.parametrize("name", LINES)
@pytest.mark.slow
def test_what_breaks_has_a_line_and_nothing_else_is_red(name, tmp_path):
    case, report = preview_of(name, tmp_path)
    pattern, is_red = LINES[name]
    assert any(re.search(pattern, line) for line in sentences(report, "loss" if is_red else "text")), sentences(report)
    assert (bool(sentences(report, "loss")), bool(report["failure"])) == (is_red, is_red), sentences(report)
    breaks = any(probe["before"].startswith("ok") and not probe["after"].startswith("ok")
                 for probe in case["probes"].values())
    if breaks:
        assert sentences(report, "loss") or sentences(report, "warning")
    else:
        assert is_red == (name in WITHOUT_BROKEN_PROBE)


@pytest.mark.slow
def test_host_bits_end_all_blocks(tmp_path):
    _case, report = preview_of("r06", tmp_path)
    (blocks,) = [line for line in report["changes"] if line["text"].startswith("blocked ranges")]
    assert len(blocks["subjects"]) == 3 and " are removed from " in blocks["text"]


@pytest.mark.parametrize(("name", "error"), [
    ("r10", "spec.cidr: cannot change"), ("r11", "together with spec.vxlanMode")])
def test_what_the_server_rejects_is_an_error(name, error, tmp_path):
    with pytest.raises(ClusterFileError, match=error):
        preview_of(name, tmp_path)
