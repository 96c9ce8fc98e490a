# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts the comment at the top of a playbook to Markdown, for ``plugin_docs.py``.

A block of the comment that is indented is a command, or ``_TABLE``. That line stands for the rows of the playbook in
``plugins/plugin_utils/common/variables/variable_table.py``.
"""

from __future__ import annotations

import json
import re
from itertools import groupby, takewhile
from pathlib import Path
from textwrap import dedent

from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.variable_table import (
    VARIABLES,
    PlaybookVariable,
)

TOP = Path(__file__).resolve().parents[2]
#: In the order in which a user runs them.
PLAYBOOKS = ("export", "prepare", "plan", "apply", "verify", "explain", "collect", "merge_reports",
             "nftables_readiness", "ipvs_cleanup", "rollback", "remove", "follow", "molecule_init", "demo")
_TABLE = "the table in docs/variable-index.md"
#: Paths, files, names with an underscore or of the collection, and options of commands.
_NAME = re.compile(r"(?<![\w./-])(?:(?:docs|roles)/[\w/-]+\.md(?:#[\w-]+)?|[\w-]+\.(?:yml|json|html|md|xml|tar\.gz)\b"
                   r"|metal\.nodenet\.\w+|\.nodenet\b|[a-z]+(?:_[a-z]+)+|--[a-z]+|[a-z-]+-\*)")


def playbooks_section() -> str:
    """Return the part of docs/variable-index.md about the playbooks."""
    parts = ["## Playbooks", ", ".join(_link_or_code(f"{name}.yml") for name in PLAYBOOKS) + ".",
             "Set their variables in the inventory, or with `-e`. `nodenet_hosts` works only with `-e`, or in the "
             "`vars` of `import_playbook`."]
    for name in PLAYBOOKS:
        lines = (TOP / f"playbooks/{name}.yml").read_text(encoding="utf-8").splitlines()[1:]
        comment = "\n".join(line[2:] for line in takewhile(lambda line: line.startswith("#"), lines))
        parts += [f"### metal.nodenet.{name}", *(_block(name, block) for block in re.split(r"\n\n+", comment))]
    return "\n\n".join(parts)


def _block(playbook: str, block: str) -> str:
    if not block.startswith("  "):
        return _marked(block)
    if block.strip() != _TABLE:
        return f"```\n{dedent(block)}\n```"
    rows = ["| variable | type | default | meaning |", "|---|---|---|---|"]
    names = [name for name, variable in VARIABLES.items() if playbook in variable.rows]
    for cells, group in groupby(names, lambda name: _cells(playbook, VARIABLES[name])):
        anchors = ", ".join(f'<a id="{playbook}-{name}"></a>[`{name}`](#{playbook}-{name})' for name in group)
        rows.append(f"| {anchors} | {cells} |")
    return "\n".join(rows)


def _cells(playbook: str, variable: PlaybookVariable) -> str:
    """Return type, default and meaning. Only the first row of a variable describes a computed default."""
    default = ""
    if variable.default is not None:
        default = f"`{variable.default if isinstance(variable.default, str) else json.dumps(variable.default)}`"
    elif playbook == next(iter(variable.rows)):
        default = _marked(variable.computed_default)
    meaning = _marked(variable.rows[playbook]).replace("|", "\\|").replace("\n", "<br>")
    if variable.choices:
        meaning += f"<br>Choices: {', '.join(f'`{choice}`' for choice in variable.choices)}"
    if variable.type == "int":
        lowest, highest = variable.limits
        meaning += f"<br>From {lowest} to {highest}" if highest else f"<br>At least {lowest}"
    return f"{variable.type} | {default} | {meaning}"


def _marked(text: str) -> str:
    """Return a text in which names are code, and pages and playbooks are links."""
    return _NAME.sub(lambda name: _link_or_code(name[0]), text)


def _link_or_code(name: str) -> str:
    short = name.removeprefix("metal.nodenet.")
    if name.startswith(("docs/", "roles/")):
        page, _hash, anchor = name.partition("#")
        headings = re.findall(r"(?m)^#+ (.+)", (TOP / page).read_text(encoding="utf-8"))
        title = {heading.lower().replace(" ", "-"): heading for heading in headings}[anchor] if anchor else headings[0]
        return f"[{title}]({name.removeprefix('docs/') if name.startswith('docs/') else '../' + name})"
    if name.endswith(".yml") and name.removesuffix(".yml") in PLAYBOOKS:
        return f"[`{name.removesuffix('.yml')}`](#metalnodenet{name.removesuffix('.yml')})"
    if short != name and (TOP / "roles" / short).is_dir():
        return f"[`{name}`](../roles/{short}/README.md)"
    if short != name and (TOP / f"plugins/modules/{short}.py").exists():
        return f"[`{name}`](modules/{short}.md)"
    return f"`{name}`"
