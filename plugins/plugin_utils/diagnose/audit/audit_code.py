# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Packs the code that the module ``node_audit`` runs on a node; see ``module_utils/packed_code.py``."""

from __future__ import annotations

import ast
from collections.abc import Callable, Iterable, Iterator
from importlib.util import find_spec
from typing import Any

import ansible.constants as C

from ....module_utils import packed_code
from ....module_utils.commands.node_audit import AuditRequest, pack
from ....modules.node_audit import CANNOT_UNPACK, PACKED_MODULES, SEPARATOR
from ...common.files import COLLECTION, once_per_run

_FOLDER = COLLECTION / "plugins/module_utils"


def send_request(request: AuditRequest, run: Callable[[dict[str, Any]], dict[str, Any]]) -> dict[str, Any]:
    """Return the result of the module ``node_audit`` for a request. ``run`` runs it on the node with its arguments."""
    # The Python of the controller can lack the module, too.
    if find_spec(f"_{packed_code.SMALLEST}"):
        result = run(_arguments(request, packed_code.SMALLEST))
        if not result.get(CANNOT_UNPACK):
            return result
    return run(_arguments(request, packed_code.PORTABLE))


def _arguments(request: AuditRequest, compression: str) -> dict[str, Any]:
    code = once_per_run(C.DEFAULT_LOCAL_TMP, f"code in {compression}", (),
                        lambda _name: packed_code.encode(sources_of(PACKED_MODULES), compression))
    return {"request": SEPARATOR.join([code, pack(request)])}


def sources_of(names: Iterable[str]) -> dict[str, str]:
    """Return the files of these modules and of all that they can import, by the path below ``module_utils``."""
    sources: dict[str, str] = {}
    waiting, seen = set(names), {""}
    while waiting:
        name = waiting.pop()
        seen.add(name)
        stem = name.replace(".", "/")
        for path in (f"{stem}.py", f"{stem}/__init__.py"):
            if (_FOLDER / path).is_file():
                sources[path] = (_FOLDER / path).read_text(encoding="utf-8")
                waiting |= {name.rpartition(".")[0], *_imports(path, _statements(ast.parse(sources[path])))} - seen
    return sources


def _statements(module: ast.Module) -> list[ast.AST]:
    """Return a module and all statements in it. That is much quicker than ``ast.walk``, which visits expressions."""
    nodes: list[ast.AST] = [module]
    for node in nodes:
        nodes += [child for block in ("body", "orelse", "handlers", "finalbody") for child in getattr(node, block, ())]
    return nodes


def _imports(path: str, statements: Iterable[ast.AST]) -> Iterator[str]:
    """Yield the names below ``module_utils`` that a file imports. Some are no modules, but their attributes."""
    for statement in statements:
        if isinstance(statement, ast.ImportFrom) and statement.level:
            parts = path.split("/")[:-statement.level]
            if statement.module:
                parts.append(statement.module)
            yield from (".".join([*parts, alias.name]) for alias in statement.names)
            yield ".".join(parts)
