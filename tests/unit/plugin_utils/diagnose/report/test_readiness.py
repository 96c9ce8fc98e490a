# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The report of nftables_readiness.yml."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.groups import ReportError
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.readiness import (
    format_readiness,
    read_readiness,
)


def finding(kind: str, service: str = "", port: int = 0, address: str = "") -> dict[str, Any]:
    return {"kind": kind, "text": f"About {kind}", "action": "Act", "service": service, "port": port,
            "addresses": [address]}


def write(folder: Path, host: str, **result: Any) -> None:
    (folder / host).mkdir()
    (folder / host / "nftables_readiness.json").write_text(json.dumps(
        {"ready": False, "findings": [], "not_checked": [], **result}))


def test_entries_services_and_summary(tmp_path: Path) -> None:
    for number in (1, 2):
        # The addresses of nodes differ.
        write(tmp_path, f"node{number}", findings=[
            *(finding("firewall", f"default/web{one}:http", 30000 + one, f"192.0.2.{number}") for one in range(8)),
            finding("kernel_version")])
    write(tmp_path, "node3", ready=True)
    write(tmp_path, "node4", not_checked=[{"kind": "invalid_packets", "reason": "unknown"}])
    write(tmp_path, "node5", failed=True, msg="no iptables")
    hosts = [f"node{number}" for number in range(1, 8)]
    found = read_readiness(tmp_path, hosts, {"node6": "unreachable"})
    assert format_readiness(found, 200) == [
        "firewall            node[1-2]", "  About firewall", "  to do: Act",
        "  " + ", ".join(f"default/web{one}:http {30000 + one}" for one in range(6)) + " and 2 more", "",
        "kernel_version      node[1-2]", "  About kernel_version", "  to do: Act", "",
        "invalid_packets     node4", "  not checked: unknown", "",
        "failed              node5: no iptables", "failed              node6: unreachable",
        "failed              node7: the module recorded no result", "7 nodes: 1 ready, 3 not ready, 3 failed"]


def test_a_damaged_result_is_an_error(tmp_path: Path) -> None:
    write(tmp_path, "node1")
    (tmp_path / "node1/nftables_readiness.json").write_text("{")
    with pytest.raises(ReportError, match="cannot be read"):
        read_readiness(tmp_path, ["node1"], {})
