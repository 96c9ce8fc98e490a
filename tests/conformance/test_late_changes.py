# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Recordings of kube-proxy after a change of which the node was not told. The controller checks what it returns."""

from __future__ import annotations

import json
import re

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import audit_node, pack
from conformance.cases import NFT_VERSION, all_cases, local_addresses
from support.drivers.audits import audit_request, changes_between, late_changes_explain, with_changes

#: These are like other cases, and take long.
_SKIPPED = ("r013", "r015", "t02-shrinks-below-1000")
CASES = {case.name: case for case in all_cases(large=True) if case.name not in _SKIPPED}
RECORDINGS = [
    *((name, version, "iptables") for name, case in CASES.items() for version in case.second_versions[-1:]),
    *((name, NFT_VERSION, "nftables") for name, case in CASES.items() if case.nft_table("ipv4", second=True).exists())]


class Recording:
    """The rules of a node after a change, and the objects before and after it."""

    def __init__(self, folder, name, version, mode):
        case = CASES[name]
        self.path = folder / "node1"
        self.options = {"node_name": case.config["node"], "layout": version, "allow_empty": True,
                        "node_addresses": list(local_addresses(case))}
        self.before, self.after = case.objects(), case.objects(second=True)
        if mode == "nftables":
            self.file = self.path.with_suffix(".nft")
            self.file.write_text("".join(case.nft_table(family, True).read_text() for family in ("ipv4", "ipv6")))
        else:
            self.file = self.path.with_suffix(".iptables-save")
            self.file.write_text(case.dump(version, "ipv4", True).read_text())
            self.path.with_suffix(".ip6tables-save").write_text(case.dump(version, "ipv6", True).read_text())

    def audit(self, changes=()):
        return audit_node(with_changes(audit_request(self.before, saves=str(self.path), **self.options), changes))


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("name", "version", "mode"), RECORDINGS)
def test_the_change_explains_the_differences_and_another_one_does_not(tmp_path, name, version, mode):
    recording = Recording(tmp_path, name, version, mode)
    response = recording.audit()
    assert late_changes_explain(response, changes_between(recording.before, recording.after))
    assert not late_changes_explain(response, [])
    renamed = json.loads(json.dumps(recording.after).replace('"addresses": ["10.', '"addresses": ["11.'))
    changes = changes_between(recording.before, renamed)
    assert not late_changes_explain(response, changes) or not recording.audit(changes)["differs"]


@pytest.mark.parametrize("mode", ["iptables", "nftables"])
def test_a_service_may_be_deleted_after_the_read(tmp_path, mode):
    recording = Recording(tmp_path, *next(row for row in RECORDINGS if row[::2] == ("s09-affinity", mode)))
    response, deleted = recording.audit(), [item for item in recording.after if item["kind"] == "Node"]
    assert late_changes_explain(response, changes_between(recording.before, recording.after, deleted))
    assert not late_changes_explain(response, changes_between(recording.before, deleted))


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
def test_a_change_excuses_no_damage(tmp_path, mode):
    recording = Recording(tmp_path, *next(row for row in RECORDINGS if row[::2] == ("s09-affinity", mode)))
    changes, lines = changes_between(recording.before, recording.after), recording.file.read_text().splitlines(True)
    rules = [at for at, line in enumerate(lines) if re.match(r"-A KUBE-S|\t\t(?!elements)\w.* (goto|dnat|vmap) ", line)]
    assert len(rules) > 5
    for at in rules:
        for replacement in ([], [lines[at]] * 2):
            recording.file.write_text("".join([*lines[:at], *replacement, *lines[at + 1:]]))
            if late_changes_explain(recording.audit(), changes):
                # Without a rule, saved files can look like those of a kube-proxy with other options.
                assert not replacement and not recording.audit(changes)["differs"], lines[at]


@pytest.mark.slow
def test_the_answer_of_a_large_node_has_neither_other_services_nor_unused_chains(tmp_path):
    recording = Recording(tmp_path, *next(row for row in RECORDINGS if row[0].startswith("t03")))
    size = len(pack(recording.audit()["unmatched"]))
    unused = "".join(f":KUBE-SEP-{number:016} - [0:0]\n" for number in range(20000))
    recording.file.write_text(re.sub(r"(\*nat\n(?::.*\n)+)", rf"\1{unused}", recording.file.read_text()))
    response = recording.audit()
    assert late_changes_explain(response, changes_between(recording.before, recording.after))
    assert len(pack(response["unmatched"])) == size
