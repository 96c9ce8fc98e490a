# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Packs the code that the module ``node_audit`` runs on a node; see ``module_utils/packed_code.py``."""

from __future__ import annotations

import ast
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from importlib.util import find_spec
from typing import Any

import ansible.constants as C

from ....module_utils import packed_code
from ....module_utils.commands.node_audit import AuditRequest, pack
from ....modules.node_audit import CANNOT_UNPACK, PACKED_MODULES, SEPARATOR
from ...common.files import COLLECTION, once_per_run

_FOLDER = COLLECTION / "plugins/module_utils"
#: Matches a string, a comment, or blanks that can go. The groups are the parts to keep.
_STRING_OR_FILLER = r"""(?s)(\"{3}(?:[^\\]|\\.)*?\"{3}|"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*')|#[^\n]*|( ) {3}|([,:]) """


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
    """Return the files of these modules and of all that they can import, by the path below ``module_utils``.

    Comments, docstrings, types and most blanks are left out. All lines keep their numbers.
    """
    sources: dict[str, str] = {}
    waiting, seen = set(names), {""}
    while waiting:
        name = waiting.pop()
        seen.add(name)
        stem = name.replace(".", "/")
        for path in (f"{stem}.py", f"{stem}/__init__.py"):
            if (_FOLDER / path).is_file():
                source = (_FOLDER / path).read_text(encoding="utf-8")
                statements = _statements(ast.parse(source))
                sources[path] = _without_comments(source, statements)
                waiting |= {name.rpartition(".")[0], *_imports(path, statements)} - seen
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


def _without_comments(source: str, statements: Sequence[ast.AST]) -> str:
    lines = source.split("\n")
    _remove_types(lines, statements)
    _shorten_fields(lines, statements)
    for statement in statements:
        if isinstance(statement, (ast.Module, ast.ClassDef, ast.FunctionDef)) and ast.get_docstring(statement, False):
            docstring = statement.body[0]
            span = slice(docstring.lineno - 1, docstring.end_lineno)
            lines[span] = [" " * docstring.col_offset + '""', *[""] * (len(lines[span]) - 1)]
    # This is several times as fast as ``sub`` with references to the groups.
    return "".join(filter(None, re.split(_STRING_OR_FILLER, "\n".join(lines))))


def _remove_types(lines: list[str], statements: Sequence[ast.AST]) -> None:
    """Remove the annotations of arguments and results."""
    functions = [node for node in statements if isinstance(node, ast.FunctionDef)]
    types = [*(node.annotation for function in functions for node in ast.iter_child_nodes(function.args)
               if isinstance(node, ast.arg)), *(function.returns for function in functions)]
    # From right to left, so that the columns of the others stay valid.
    for node in sorted(filter(None, types), key=lambda node: -node.col_offset):
        line = lines[node.lineno - 1]
        before = line[:node.col_offset]
        if node.lineno == node.end_lineno and line.isascii() and before.endswith((": ", " -> ")):
            lines[node.lineno - 1] = before.removesuffix(": ").removesuffix(" -> ") + line[node.end_col_offset:]


def _shorten_fields(lines: list[str], statements: Sequence[ast.AST]) -> None:
    """Replace the types of fields and variables by ``_``. A dataclass needs one, but looks only for ``ClassVar``."""
    for node in (statement.annotation for statement in statements if isinstance(statement, ast.AnnAssign)):
        line = lines[node.lineno - 1]
        if node.lineno == node.end_lineno and line.isascii() and "ClassVar" not in line:
            lines[node.lineno - 1] = f"{line[:node.col_offset]}_{line[node.end_col_offset:]}"
