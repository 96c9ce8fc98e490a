# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Refuse functions in plugins/ and playbooks/ whose complexity, as radon counts it, is above 15.

complexity.txt lists the exceptions with their present values. It can only shrink, and none may be above 25.
"""

from __future__ import annotations

import argparse
import sys
from collections.abc import Iterator
from pathlib import Path

from radon.visitors import Class, ComplexityVisitor, Function

TOP = Path(__file__).resolve().parents[2]
FOLDERS = ("plugins", "playbooks")
EXCEPTIONS = "tests/tools/complexity.txt"
HEADER = "# Functions with a complexity above 15. Add none, and raise no value. See complexity.py.\n"
LIMIT = 15
LIMIT_OF_EXCEPTIONS = 25

#: The complexity of each function, by a name such as "plugins/file.py::Class.method".
Complexities = dict[str, int]


def measure(top: Path) -> Complexities:
    """Return the functions above the limit. If several have one name, the most complex one counts."""
    complexities: Complexities = {}
    for path in (path for folder in FOLDERS for path in (top / folder).rglob("*.py")):
        # A link is another name of a file that is measured anyway.
        if path.is_symlink():
            continue
        module = ComplexityVisitor.from_code(path.read_text(encoding="utf-8"))
        for name, value in _functions([*module.functions, *module.classes], f"{path.relative_to(top)}::"):
            if value > complexities.get(name, LIMIT):
                complexities[name] = value
    return complexities


def _functions(blocks: list[Function | Class], prefix: str) -> Iterator[tuple[str, int]]:
    for block in blocks:
        name = prefix + block.name
        if isinstance(block, Function):
            yield name, block.complexity
            yield from _functions(block.closures, f"{name}.")
        else:
            yield from _functions([*block.methods, *block.inner_classes], f"{name}.")


def parse(text: str) -> Complexities:
    rows = [line.split() for line in text.splitlines() if line and not line.startswith("#")]
    return {name: int(value) for name, value in rows}


def render(complexities: Complexities) -> str:
    return HEADER + "".join(f"{name} {value}\n" for name, value in sorted(complexities.items()))


def lowered(listed: Complexities, measured: Complexities) -> Complexities:
    """Return the list without the entries that are not needed, and with the values that have fallen."""
    return {name: min(value, measured[name]) for name, value in listed.items() if name in measured}


def problems(listed: Complexities, measured: Complexities) -> Iterator[str]:
    update = 'Run "python tests/tools/complexity.py --lower"'
    for name in sorted({*listed, *measured}):
        if name not in measured:
            yield f"{name} needs no entry in {EXCEPTIONS}. {update}"
        elif name not in listed:
            yield f"{name} has the complexity {measured[name]}. The limit is {LIMIT}"
        elif measured[name] > listed[name]:
            yield f"{name} has grown from {listed[name]} to {measured[name]}"
        elif measured[name] < listed[name]:
            yield f"{name} has fallen from {listed[name]} to {measured[name]}. {update}"
        elif measured[name] > LIMIT_OF_EXCEPTIONS:
            yield f"{name} has the complexity {measured[name]}. No exception may be above {LIMIT_OF_EXCEPTIONS}"


def main(argv: list[str], top: Path = TOP) -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    action = parser.add_mutually_exclusive_group()
    action.add_argument("--lower", action="store_true", help="first lower and remove entries. None is added or raised")
    action.add_argument("--print", action="store_true", help="only print the present values, in the form of the list")
    arguments = parser.parse_args(argv)
    measured = measure(top)
    if arguments.print:
        print(render(measured), end="")
        return 0
    listed = parse((top / EXCEPTIONS).read_text(encoding="utf-8"))
    if arguments.lower:
        listed = lowered(listed, measured)
        (top / EXCEPTIONS).write_text(render(listed), encoding="utf-8")
    messages = list(problems(listed, measured))
    for message in messages:
        print(message)
    return 1 if messages else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
