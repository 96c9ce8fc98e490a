# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Previewing the objects of one recording of Felix on the node of another gives the rules of the first."""

from __future__ import annotations

import base64
import json
import re
from collections import Counter
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.modules import MODULES
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kinds import CALICO_KINDS, WORKLOAD_KINDS, markers
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.reduce import compress_items
from ansible_collections.metal.nodenet.plugins.module_utils.review.preview import PreviewRequest, preview_this_node
from ansible_collections.metal.nodenet.plugins.modules import calico_host_ips
from conformance.felix import test_nftables_recordings as nftables
from conformance.felix import test_recordings as iptables
from fuzz.budget import sample
from support.readers.calico_nftables import blocks, our_part

CALICO = [name for name in MODULES if name != "kube_nat_chains"]


def _pairs(recordings):
    """Return the pairs of the first cluster with each other one that has the same node, in both directions."""
    pairs = [(first, other) for first in recordings for other in recordings
             if first.folder.name == iptables.FIRST_CLUSTER != other.folder.name
             and (first.version, first.config) == (other.version, other.config)
             and other.folder.name not in (iptables.WRITTEN_TWICE, iptables.WITH_IPV6)]
    return [pytest.param(old, new, id=f"{old.folder.name}-to-{new.folder.name}-{new.version}")
            for pair in pairs for old, new in (pair, pair[::-1])]


def previewed(host, folder, before, after):
    """Return the removed and the added lines of a preview. ``before``, ``after``: arguments of the modules."""
    parts = [markers((*CALICO_KINDS, *WORKLOAD_KINDS)), *(items for _arguments, items in (before, after))]
    params = {name: {**{option: spec.get("default") for option, spec in MODULES[name].options.argument_spec().items()},
                     **before[0], "state_dir": str(folder / "state")} for name in CALICO}
    request = PreviewRequest(params, CALICO, [base64.b64encode(compress_items(part)).decode() for part in parts], False)
    host.run_inside(lambda: (folder / "result").write_text(json.dumps(preview_this_node(request))))
    results = json.loads((folder / "result").read_text())["modules"]
    assert not [result for result in results.values() if result.get("failed") or result.get("not_compared")]
    return changed_lines(results.values())


def changed_lines(results):
    lines = {side: Counter(line.strip() for result in results for entry in result["diff"]
                           for line in entry[side].splitlines()) for side in ("before", "after")}
    return lines["before"] - lines["after"], lines["after"] - lines["before"]


def with_items(arguments):
    return arguments, json.loads(Path(arguments["cluster"]).read_text())["items"]


def recorded_lines(recording):
    saves = [recording.rules(family) for family in ("ipv4", "ipv6")]
    rules = [f"-A {chain} {rule}" for save in saves for chain, rules in iptables.owned_chains(save).items()
             for rule in rules if chain != iptables.KEPT_CHAIN]
    return Counter([*rules, *(line for line in iptables.owned_sets(recording.text("ipset").splitlines())
                              if line.startswith("add "))])


def without_ids(lines):
    return Counter(re.sub(r"cali:[\w-]{16}", "", line) for line in lines.elements())


@pytest.mark.seeded(cases=3)
@pytest.mark.parametrize(("old", "new"), sample(_pairs([param.values[0] for param in iptables._recordings()]), 6))
@pytest.mark.slow
def test_in_iptables(old, new, tmp_path):
    with iptables.recorded_node(old.config["interfaces"]) as host:
        iptables.load(host, old)
        removed, added = previewed(host, tmp_path, with_items(old.arguments(tmp_path)),
                                   with_items(new.arguments(tmp_path)))
    owned = re.compile(rf"add |-A ({'|'.join(iptables.CHAINS - {iptables.KEPT_CHAIN})}) ").match
    predicted = recorded_lines(old) - removed + Counter({line: count for line, count in added.items() if owned(line)})
    # A diff leaves out a rule whose only change is its id.
    kept = without_ids(recorded_lines(old)) & without_ids(recorded_lines(new))
    surplus, missing = predicted - recorded_lines(new), recorded_lines(new) - predicted
    renumbered = without_ids(surplus) & without_ids(missing) & kept
    # The set of all hosts is owned only while masquerading uses it.
    assert not [line for line in without_ids(surplus) - renumbered if "all-hosts-net" not in line]
    assert not without_ids(missing) - renumbered


@pytest.mark.seeded
@pytest.mark.slow
@pytest.mark.parametrize(("old", "new"), sample(_pairs(list(nftables.RECORDINGS.values())), 3))
def test_in_nftables(old, new, tmp_path):
    """The modules write the second recording's rules, as ``test_nftables_recordings.py`` shows."""
    with iptables.recorded_node(old.config["interfaces"]) as host:
        nftables.add_recorded_addresses(host, old.text("nft"))
        nftables.load(host, old)
        untouched = our_part(blocks(host))
        preview = previewed(host, tmp_path, *(with_items(nftables.arguments_of(side)) for side in (old, new)))
        assert our_part(blocks(host)) == untouched
        results = [host.module(module=module, takeover=True, **nftables.arguments_of(new),
                               **({} if module is calico_host_ips else {"allow_empty": True}))
                   for module in nftables.MODULES]
    assert preview == changed_lines(results)
