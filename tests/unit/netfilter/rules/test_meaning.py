# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Rule texts with the same meaning are recognised, and others are not."""

from __future__ import annotations

from random import Random

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import FAMILIES, IPV4, IPV6, Chain
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.compare import same_chain
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.meaning import meanings, same_rule
from fuzz.budget import sample_size
from hypothesis import given, settings
from hypothesis import strategies as st
from support.generators.rule_spellings import Rule, rules, spelled

SEEDS = st.integers(0, 2**32)

SAME = [
    # test id, rule as written, rule as printed by iptables-save
    ("f001", "-j MARK --xor-mark 0x4000", "-j MARK --set-xmark 0x4000/0x0"),
    ("f008", '-j KUBE-SERVICES -m comment --comment "handle IPs; NOTE: keep first"',
     '-m comment --comment "handle IPs; NOTE: keep first" -j KUBE-SERVICES'),
    ("f018-order", "-m comment --comment x -m tcp -p TCP -d 198.51.100.7 --dport http ! -s 192.0.2.9/24 -j REJECT",
     "! -s 192.0.2.0/24 -d 198.51.100.7/32 -p tcp -m comment --comment x -m tcp --dport 80 "
     "-j REJECT --reject-with icmp-port-unreachable"),
    ("f018-recent", "-m recent --name S --rcheck --seconds 10800 --reap",
     "-m recent --rcheck --seconds 10800 --reap --name S --mask 255.255.255.255 --rsource"),
    ("f018-recent-default", "-m recent --set", "-m recent --set --name DEFAULT --mask 255.255.255.255 --rsource"),
    ("f018-set-mark", "-j MARK --set-mark 0x4000", "-j MARK --set-xmark 0x4000/0xffffffff"),
    ("f018-any", "-s 0.0.0.0/0 -j ACCEPT", "-j ACCEPT"),
    ("fact1-3", "-m statistic --mode random --probability 0.3333333333",
     "-m statistic --mode random --probability 0.33333333349"),
    ("fact1-5", "-m statistic --mode random --probability 0.2",
     "-m statistic --mode random --probability 0.20000000019"),
    ("fact1-6", "-m statistic --mode random --probability 0.1666666667",
     "-m statistic --mode random --probability 0.16666666651"),
    ("fact1-7", "-m statistic --mode random --probability 0.1428571429",
     "-m statistic --mode random --probability 0.14285714272"),
    ("fact1-9", "-m statistic --mode random --probability 0.1111111111",
     "-m statistic --mode random --probability 0.11111111101"),
    ("fact1-10", "-m statistic --mode random --probability 0.1",
     "-m statistic --mode random --probability 0.10000000009"),
    ("f017-old", "-m statistic --mode random --probability 0.16667",
     "-m statistic --mode random --probability 0.16667000018"),
    ("fact2-or", "-j MARK --or-mark 0x4000", "-j MARK --set-xmark 0x4000/0x4000"),
    ("fact2-set-mask", "-j MARK --set-mark 0x4000/0x4000", "-j MARK --set-xmark 0x4000/0x4000"),
    ("fact2-set-wider", "-j MARK --set-mark 0x4000/0x8000", "-j MARK --set-xmark 0x4000/0xc000"),
    ("fact2-and", "-j MARK --and-mark 0xffffbfff", "-j MARK --set-xmark 0x0/0x4000"),
    ("fact2-zeros", "-m mark --mark 0x00004000/0x00004000", "-m mark --mark 0x4000/0x4000"),
    ("fact2-decimal", "-m mark --mark 16384/16384", "-m mark --mark 0x4000/0x4000"),
    ("fact3-number", "-p 6 -m tcp --dport 80", "-p tcp -m tcp --dport 80"),
    ("fact3-all", "-p all -j ACCEPT", "-j ACCEPT"),
    ("fact3-interface", "-o + -j ACCEPT", "-j ACCEPT"),
    ("fact3-ports", "-p tcp --dport 0:65535 -j ACCEPT", "-p tcp -m tcp -j ACCEPT"),
    ("fact3-name", "-p udp --dport domain", "-p udp -m udp --dport 53"),
    ("fact3-one", "-p tcp --dport 80:80", "-p tcp -m tcp --dport 80"),
    ("fact3-open", "-p tcp --dport 1024:", "-p tcp -m tcp --dport 1024:65535"),
    ("fact5-empty", '-m comment --comment ""', '-m  comment  --comment ""'),
    ("fact5-needless-quotes", '-m comment --comment "web_1-a"', "-m comment --comment web_1-a"),
    ("mask", "-s 192.0.2.9/255.255.255.0", "-s 192.0.2.0/24"),
    ("syn", "-p tcp --syn", "-p tcp -m tcp --tcp-flags FIN,SYN,RST,ACK SYN"),
    ("states", "-m conntrack --ctstate RELATED,ESTABLISHED", "-m conntrack --ctstate ESTABLISHED,RELATED"),
    ("implied-first", "-p tcp --dport 53 -m recent --set", "-p tcp -m tcp --dport 53 -m recent --set"),
    ("implied-last", "-p tcp -m recent --set --dport 53", "-p tcp -m recent --set -m tcp --dport 53"),
    ("old-negation", "-s ! 192.0.2.1 -j ACCEPT", "! -s 192.0.2.1/32 -j ACCEPT"),
]


@pytest.mark.parametrize(("written", "saved"), [pair[1:] for pair in SAME], ids=[pair[0] for pair in SAME])
def test_f018_rules_mean_the_same_as_written_and_as_saved(written: str, saved: str) -> None:
    assert same_rule(written, saved, IPV4)
    assert same_rule(saved, written, IPV4)


@pytest.mark.parametrize(("written", "saved"), [
    ("-j REJECT", "-j REJECT --reject-with icmp6-port-unreachable"),
    ("-p icmpv6 --icmpv6-type 135", "-p ipv6-icmp -m icmp6 --icmpv6-type 135"),
    ("-p 58 -j ACCEPT", "-p ipv6-icmp -j ACCEPT"),
    ("-s ::/0 -j ACCEPT", "-j ACCEPT"),
    ("-d 2001:DB8:0:0::7 -j ACCEPT", "-d 2001:db8::7/128 -j ACCEPT"),
    ("-d 2001:db8::7/ffff:ffff:: -j ACCEPT", "-d 2001:db8::/32 -j ACCEPT"),
    ("-m recent --set",
     "-m recent --set --name DEFAULT --mask ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff --rsource"),
])
def test_f040_ipv6_rules_mean_the_same_as_written_and_as_saved(written: str, saved: str) -> None:
    assert same_rule(written, saved, IPV6)


def test_f040_families_have_different_defaults() -> None:
    assert not same_rule("-j REJECT", "-j REJECT --reject-with icmp-port-unreachable", IPV6)
    assert not same_rule("-j REJECT", "-j REJECT --reject-with icmp6-port-unreachable", IPV4)


def test_f017_a_probability_rounded_to_five_digits_is_different() -> None:
    assert not same_rule("-m statistic --mode random --probability 0.16667000018",
                         "-m statistic --mode random --probability 0.16666666651", IPV4)


@pytest.mark.parametrize("number", [2, 3, 4, 5, 6, 7, 9, 10, 11, 100, 1000])
def test_f017_probabilities_of_similar_endpoint_counts_are_different(number: int) -> None:
    one, other = (f"-m statistic --mode random --probability {1 / n:.11f}" for n in (number, number + 1))
    assert not same_rule(one, other, IPV4)


@pytest.mark.parametrize(("one", "other"), [
    ("-j A", "-g A"),
    ("-j A", ""),
    ("-s 192.0.2.1/32 -j A", "! -s 192.0.2.1/32 -j A"),
    ("-s 192.0.2.1/32 -j A", "-d 192.0.2.1/32 -j A"),
    ("-s 192.0.2.0/24 -j A", "-s 192.0.2.0/25 -j A"),
    ("-i eth0 -j A", "-i eth+ -j A"),
    ("-o eth0 -j A", "-j A"),
    ("! -o + -j A", "-j A"),
    ("-p tcp -j A", "-p udp -j A"),
    ("-p tcp -m tcp ! --dport 0:65535 -j A", "-p tcp -j A"),
    ("-p tcp -m tcp --dport 80 -j A", "-p tcp -m tcp --sport 80 -j A"),
    ("-p tcp -m tcp --dport 80 -j A", "-p tcp -m tcp --dport 80:81 -j A"),
    ("-m comment --comment a -j A", "-m comment --comment b -j A"),
    ("-m comment --comment a -j A", "-j A"),
    ("-m comment --comment a -m comment --comment b -j A", "-m comment --comment a -j A"),
    ('-m comment --comment "-j A"', "-j A"),
    ("-m mark --mark 0x4000/0x4000 -j A", "-m mark --mark 0x4000 -j A"),
    ("-m mark ! --mark 0x4000/0x4000 -j A", "-m mark --mark 0x4000/0x4000 -j A"),
    ("-j MARK --set-xmark 0x4000/0x4000", "-j MARK --set-xmark 0x4000/0x0"),
    ("-j MARK --set-xmark 0x4000/0x4000", "-j MARK --set-xmark 0x4000/0xffffffff"),
    ("-m recent --set --name A --rsource", "-m recent --set --name A --rdest"),
    ("-m recent --rcheck --name A", "-m recent --update --name A"),
    ("-m set --match-set S src -j A", "-m set --match-set S dst -j A"),
    ("-j MASQUERADE", "-j MASQUERADE --random-fully"),
    ("-j DNAT --to-destination 10.0.0.1:80", "-j DNAT --to-destination 10.0.0.1:81"),
    # The matches before a stateful match decide which packets it sees.
    ("-m recent --set -m set --match-set S src", "-m set --match-set S src -m recent --set"),
    ("-p tcp --dport 53 -m recent --set", "-p tcp -m recent --set --dport 53"),
    ("-m statistic --mode nth --every 2 --packet 0 -m set --match-set S src",
     "-m set --match-set S src -m statistic --mode nth --every 2 --packet 0"),
    ("-m limit --limit 5/min -m set --match-set S src", "-m set --match-set S src -m limit --limit 5/min"),
])
def test_different_rules_are_not_the_same(one: str, other: str) -> None:
    for family in FAMILIES:
        assert not same_rule(one, other, family)


def test_fact4_a_list_of_addresses_means_one_rule_per_address() -> None:
    both = meanings("-s 192.0.2.1,192.0.2.2 -d 198.51.100.1,198.51.100.2 -j A", IPV4)
    each = [meanings(f"-s 192.0.2.{s}/32 -d 198.51.100.{d}/32 -j A", IPV4)[0] for s in (1, 2) for d in (1, 2)]
    assert list(both) == each
    assert not same_rule("-s 192.0.2.1,192.0.2.2 -j A", "-s 192.0.2.1/32 -j A", IPV4)


def test_f054_only_the_first_255_bytes_of_comments_are_compared() -> None:
    assert same_rule(f"-m comment --comment {'a' * 300}", f"-m comment --comment {'a' * 255}", IPV4)
    assert not same_rule(f"-m comment --comment {'a' * 254}b", f"-m comment --comment {'a' * 255}", IPV4)
    # The kernel cuts the last character in half, and iptables-save prints the first half.
    half = ("é" * 128).encode()[:255].decode("utf-8", "surrogateescape")
    assert same_rule(f'-m comment --comment "{"é" * 128}"', f'-m comment --comment "{half}"', IPV4)


def test_comments_with_invalid_utf8_are_compared_by_bytes() -> None:
    one, other = (f'-m comment --comment "{raw.decode("utf-8", "surrogateescape")}"' for raw in (b"\xe9", b"\xe8"))
    assert not same_rule(one, other, IPV4)


@pytest.mark.parametrize("text", ['-m comment --comment "open', "-m", "-j", "--dport 80 -j A", "--ctstate NEW -j A",
                                  "-m mark --mark nonsense", "-m statistic --probability much"])
def test_invalid_rules_equal_only_themselves(text: str) -> None:
    with pytest.raises(ValueError):
        meanings(text, IPV4)
    assert same_rule(text, text, IPV4)
    assert not same_rule(text, text + " ", IPV4)


def test_counters_are_separate_from_the_rest_of_a_rule() -> None:
    counted, = meanings("-m conntrack --ctstate INVALID -m nfacct --nfacct-name  dropped_pkts -j DROP", IPV4)
    plain, = meanings("-m conntrack --ctstate INVALID -j DROP", IPV4)
    assert counted.counters == {"dropped_pkts"}
    assert counted != plain
    assert counted._replace(counters=frozenset()) == plain


@pytest.mark.slow
@settings(max_examples=sample_size(150, 300))
@given(rules(), rules(), SEEDS, st.data())
def test_f018_random_rules_are_the_same_only_if_their_parts_are_equal(
        one: Rule, other: Rule, seed: int, data: st.DataObject) -> None:
    pick = Random(seed)
    assert same_rule(spelled(one, pick), spelled(one, pick), IPV4)
    # Copy some parts of the first rule to the other, so that most pairs differ in one part only.
    for name in data.draw(st.sets(st.sampled_from(sorted({*one, *other}))), label="copied parts"):
        other.pop(name, None)
        if name in one:
            other[name] = one[name]
    if "protocol" not in other:
        other = {name: value for name, value in other.items() if name not in ("--sport", "--dport")}
    text, other_text = spelled(one, pick), spelled(other, pick)
    assert same_rule(text, other_text, IPV4) == same_rule(other_text, text, IPV4) == (one == other), (
        f"{text}\n{other_text}")


@pytest.mark.slow
@given(st.lists(rules(), max_size=6), SEEDS, st.data())
def test_an_unordered_chain_is_the_same_in_any_order_and_spelling(
        chain: list[Rule], seed: int, data: st.DataObject) -> None:
    pick = Random(seed)
    tail = data.draw(st.integers(0, len(chain)), label="tail")
    desired = Chain("X", [spelled(rule, pick) for rule in chain], ordered=False, tail=tail)
    body = data.draw(st.permutations(chain[:len(chain) - tail]))
    end = data.draw(st.permutations(chain[len(chain) - tail:]))
    current = [spelled(rule, pick) for rule in (*body, *end)]
    assert same_chain(current, desired, IPV4)
    assert same_chain(current, desired._replace(ordered=True), IPV4) == ([*body, *end] == chain)
    if chain:
        missing = data.draw(st.integers(0, len(chain) - 1), label="missing rule")
        assert not same_chain([*current[:missing], *current[missing + 1:]], desired, IPV4)
