# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Whatever the text of an nftables rule is, the trace gives an answer."""

from __future__ import annotations

import random

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.model import (
    MAP,
    SET,
    NftChain,
    NftSet,
    NftTable,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.path import trace
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.rule_set import RuleSet
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.host import Addresses
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.packets import NEW, Packets
from fuzz.budget import sample_size
from support.fakes.neighbours import FIREWALLS

RULES = sorted({line.strip() for path in FIREWALLS.glob("*.nft") for line in path.read_text().splitlines()
                if line.startswith("\t\t") and not line.startswith(("\t\tjump", "\t\tgoto"))})
WORDS = [word for rule in RULES for word in rule.split()]
ODD = ["", '"', '""', "{", "}", "{ }", "@", ".", ":", "-", "-1", "9-1", "0/99", "0x", "*", "<", ">=", "(", "²",
       "é" * 20, "9" * 50, "::", "[", "/", "map", "vmap", "set", "0", "@blocked", "@forwarded", "\udc80", "\0"]
SETS = {"blocked": NftSet(SET, (), {f"192.0.2.{n}": "" for n in range(12)}),
        "forwarded": NftSet(MAP, (), {"80": ": 10.244.1.5 . 80", "81": ": drop", "*": ""})}


@pytest.mark.slow
@pytest.mark.seeded
@pytest.mark.parametrize("seed", range(sample_size(3, 30)))
def test_damaged_rules(seed):
    chance = random.Random(seed)
    for _round in range(1000):
        words = chance.choice(RULES).split()
        for _change in range(chance.randint(1, 3)):
            at = chance.randint(0, len(words))
            words[at:at + chance.randint(0, 2)] = chance.choices(chance.choice((WORDS, ODD)), k=chance.randint(0, 2))
        rule, family = " ".join(words), chance.choice(("ipv4", "ipv6"))
        table = NftTable(SETS, {"base": NftChain(("type nat hook prerouting priority 0;",), (rule,))})
        rules = RuleSet(family, {"inet test": table}, Addresses.of(family, {}))
        try:
            assert trace(rules, Packets(state=NEW), record=True)
        except Exception as error:
            raise AssertionError(f"{family}: {rule!r}") from error
