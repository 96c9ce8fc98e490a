# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The kernel model of the random tests behaves like the real iptables tools."""

from __future__ import annotations

import random
from collections.abc import Iterator

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.save_format import parse
from support.fakes.kernel_model import BUILT_IN, Kernel, ModelError, Unreliable, target
from support.harness.node import LOCK, Node, node

CHAINS = ("A", "B", "C", "D")
MATCHES = ("", "-s 192.0.2.1/32 ", "-p udp -m udp --dport 53 ", '-m comment --comment "to -j D, it\\\'s \\"x\\"" ')
SEEDS = 10
ERRORS = ("no chain", "no such position", "no such rule", "not empty", "is used by")
REJECTED = (
    "*filter\n:A - [0:0]\n-A A -j B\n:B - [0:0]\nCOMMIT\n",  # does not exist yet
    "*filter\n:A - [0:0]\n-A A -j RETURN\n-X A\nCOMMIT\n",  # not empty
    "*filter\n:A - [0:0]\n-A INPUT -j A\n-X A\nCOMMIT\n",  # used
    "*filter\n:A - [0:0]\n:B - [0:0]\n-A A -j B\n-A B -j A\n-A INPUT -j A\nCOMMIT\n",  # a loop
    "*filter\n-A A -j ACCEPT\nCOMMIT\n",
    "*filter\n-I INPUT 2 -j ACCEPT\nCOMMIT\n",
    "*filter\n-D INPUT -j ACCEPT\nCOMMIT\n",
    "*filter\n-A INPUT -j ACCEPT\n",  # no COMMIT
)
EMPTY = "".join("\n".join([f"*{name}", *(f":{chain} ACCEPT [0:0]" for chain in chains), "COMMIT"]) + "\n"
                for name, chains in BUILT_IN.items())


@pytest.fixture(scope="module", params=["nft", "legacy"])
def real(request: pytest.FixtureRequest) -> Iterator[Node]:
    with node(request.param) as one:
        yield one


def _line(pick: random.Random, table: str) -> str:
    """Return a random line of a restore input."""
    # Most rules lead to a later chain, so that only some inputs have loops. No rule leads to its own chain: the legacy
    # backend accepts that loop.
    parents = (*BUILT_IN[table][:2], *CHAINS)
    index = pick.randrange(len(parents))
    later = pick.random() < 0.7
    targets = (*CHAINS[max(0, index - 1):], "RETURN", "ACCEPT") if later else (*CHAINS[:index - 2], "MISSING")
    rule = pick.choice(MATCHES) + "-j " + pick.choice(targets)
    chain = parents[index]
    kind = pick.choice(":::AAAAIIDDX")
    if kind == ":":
        if chain in BUILT_IN[table]:
            return f":{chain} {pick.choice(('ACCEPT', 'DROP') if table == 'filter' else ('ACCEPT',))} [0:0]"
        return f":{chain} - [0:0]"
    if kind == "X":
        # Not a built-in chain: the nft tool deletes an empty one and creates it again when it needs it.
        return f"-X {pick.choice(CHAINS)}"
    return f"-I {chain} {pick.randint(1, 3)} {rule}" if kind == "I" else f"-{kind} {chain} {rule}"


def _inputs(seed: int) -> Iterator[tuple[Kernel, str]]:
    """Return random inputs with the state before each. Every third one must be rejected, for varying reasons."""
    pick = random.Random(seed)
    model = Kernel()
    for number in range(6):
        text = _input(pick, model, ERRORS[(seed + number // 3) % len(ERRORS)] if number % 3 == 2 else "")
        yield model, text  # the caller applies it


def _input(pick: random.Random, state: Kernel, expected_error: str) -> str:
    """Return a restore input of one or two tables with a few lines each."""
    out = []
    tables = pick.sample(sorted(BUILT_IN), pick.choice((1, 1, 2)))
    for table in tables:
        block: list[str] = []
        for expected in [""] * pick.randint(1, 6) + [expected_error if table == tables[-1] else ""]:
            for _attempt in range(400):
                line = _line(pick, table)
                error = _error(state, ["*" + table, *block, line, "COMMIT"])
                if error is not None and (expected in error if expected else not error):
                    block.append(line)
                    break
        out += [f"*{table}", *block, "COMMIT"]
    return "\n".join(out) + "\n"


def _error(state: Kernel, block: list[str]) -> str | None:
    """Return why the model rejects a block, ``""`` if it accepts it, None if the real tools are unreliable."""
    trial = Kernel(state.tables)
    try:
        trial.restore_block("\n".join(block) + "\n")
    except Unreliable:
        return None
    except ModelError as error:
        return str(error)
    return ""


@pytest.mark.parametrize("seed", range(SEEDS))
def test_model_and_tools_accept_the_same_inputs_with_the_same_result(real: Node, seed: int) -> None:
    real.load("ipv4", EMPTY, flush=True)
    for model, text in _inputs(seed):
        message = ""
        try:
            model.restore(text)
        except ModelError as error:
            message = str(error)
        code = real.status(real.tool("ipv4", "-restore"), *LOCK, "--noflush", text=text)
        assert (code != 0) == bool(message), f"exit code {code}, model: {message or 'accepts'}\n{text}"
        assert parse(real.save("ipv4")) == model.tables, text


def test_random_inputs_cover_all_errors() -> None:
    errors = set()
    for seed in range(SEEDS):
        for model, text in _inputs(seed):
            try:
                model.restore(text)
            except ModelError as error:
                errors |= {expected for expected in ERRORS if expected in str(error)}
    assert errors == set(ERRORS)


@pytest.mark.parametrize(("rule", "name"), [
    ("-j A", "A"), ("-g A", "A"), ("", ""), ("-s 192.0.2.1/32", ""), ('-m comment --comment "-j B" -j A', "A"),
    ("-m comment --comment -j", ""), ("-m comment --comment -j -j A", "A"), ("-j MARK --set-xmark 0x1/0x1", "MARK"),
])
def test_target_is_not_taken_from_a_comment(rule: str, name: str) -> None:
    assert target(rule) == name


@pytest.mark.parametrize("text", REJECTED)
def test_a_rejected_table_stays_unchanged_and_earlier_tables_are_written(real: Node, text: str) -> None:
    real.load("ipv4", EMPTY, flush=True)
    model = Kernel()
    text = "*nat\n:N - [0:0]\nCOMMIT\n" + text
    with pytest.raises(ModelError):
        model.restore(text)
    assert real.status(real.tool("ipv4", "-restore"), *LOCK, "--noflush", text=text) != 0
    assert parse(real.save("ipv4")) == model.tables
    assert model.tables["filter"] == Kernel().tables["filter"]
    assert "N" in model.tables["nat"].chains
