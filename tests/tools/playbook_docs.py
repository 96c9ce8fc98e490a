# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts the comment at the top of a playbook to Markdown, for ``plugin_docs.py``.

A block of the comment that is indented is a command, or a list of variables:

    nodenet_serial  sizes of the batches. The text can continue
                    on further lines (default [1, "20%", "100%"])

``(default VALUE)`` at the end of the first or last sentence, or ``VALUE (default)``, fills the column of defaults.
Several playbooks share a variable, so the types are in ``_BY_TYPE``.
"""

from __future__ import annotations

import re
from itertools import takewhile
from pathlib import Path
from textwrap import dedent

TOP = Path(__file__).resolve().parents[2]
#: In the order in which a user runs them.
PLAYBOOKS = ("prepare", "plan", "apply", "verify", "explain", "collect", "merge_reports", "nftables_readiness",
             "ipvs_cleanup", "rollback", "remove", "follow", "molecule_init", "demo")
#: The variables by their type. Those of the playbooks lack the prefix ``nodenet_`` here.
_BY_TYPE = {
    "bool": "allow_empty commit_confirm connect current_endpoints follow_floating_ips planned_input slice strict "
            "node_calico_nat",
    "int": "commit_confirm_timeout max_nodes max_service_loss_percent node_timeout pod_deadline recheck_delay watch",
    "str": "access ci frontend hosts overlaps pod_image pod_namespace rollback_run via source destination service "
           "node_name follow_token follow_state",
    "path": "archive dir plan probe_tasks saves follow_kubeconfig",
    "paths": "cluster_file proposed proposed_deletions",
    "list": "cluster_objects fail_on ignore node_networks probes refuse reports serial service_cidrs",
    "dict": "cluster_api select follow_conntrack_timeouts",
}
_TYPES = {name: kind for kind, names in _BY_TYPE.items() for name in names.split()}
_VARIABLE = re.compile(r"(?P<names>[a-z]\w*(?:, [a-z]\w*)*)(?: {2,}(?P<text>.*))?")
_DEFAULT = re.compile(r" \(default(?: here)?:? (?P<value>[^()]+)\)(?=\.|$)")
_DEFAULT_CHOICE = re.compile(r"(\w+) \(default\)")
#: Paths, files, names with an underscore or of the collection, and options of commands.
_NAME = re.compile(r"(?<![\w./-])(?:(?:docs|roles)/[\w/-]+\.md|[\w-]+\.(?:yml|json|html|md|xml|tar\.gz)\b"
                   r"|metal\.nodenet\.\w+|\.nodenet\b|[a-z]+(?:_[a-z]+)+|--[a-z]+|[a-z-]+-\*)")


def playbooks_page() -> str:
    """Return the text of docs/playbooks.md."""
    parts = ["# Playbooks", "The playbooks of the collection and their variables.",
             "Set a variable in the inventory, or with `-e`. `nodenet_hosts` works [only with `-e` or in the `vars` of "
             "`import_playbook`](ansible.md#hosts)."]
    for name in PLAYBOOKS:
        lines = (TOP / f"playbooks/{name}.yml").read_text(encoding="utf-8").splitlines()[1:]
        comment = "\n".join(line[2:] for line in takewhile(lambda line: line.startswith("#"), lines))
        parts += [f"## metal.nodenet.{name}", *(_block(name, block) for block in re.split(r"\n\n+", comment))]
    return "\n\n".join(parts) + "\n"


def _block(playbook: str, block: str) -> str:
    if not block.startswith("  "):
        return _marked(block)
    lines = dedent(block).splitlines()
    if not _VARIABLE.fullmatch(lines[0]):
        return f"```\n{dedent(block)}\n```"
    rows = ["| variable | type | default | meaning |", "|---|---|---|---|"]
    for names, text in _variables(playbook, lines):
        default, meaning = _default_and_meaning(text)
        anchors = ", ".join(f'<a id="{playbook}-{name}"></a>[`{name}`](#{playbook}-{name})' for name in names)
        rows.append(f"| {anchors} | {_type_of(names[0])} | {default} | {meaning} |")
    return "\n".join(rows)


def _type_of(name: str) -> str:
    if kind := _TYPES.get(name.removeprefix("nodenet_")):
        return kind
    raise SystemExit(f"Add {name} to _BY_TYPE in tests/tools/playbook_docs.py")


def _variables(playbook: str, lines: list[str]) -> list[tuple[list[str], str]]:
    """Return the names and the text of each entry. A line that is indented further than the text is an example."""
    column = min(len(line) - len(line.lstrip()) for line in [*lines, " " * 120] if line.startswith(" "))
    entries: list[tuple[list[str], list[str]]] = []
    for line in lines:
        if line.startswith(" " * (column + 1)):
            entries[-1][1].append(f"<br>{line.strip()}<br>")
        elif line.startswith(" "):
            entries[-1][1].append(line.strip())
        elif variable := _VARIABLE.fullmatch(line):
            entries.append((variable["names"].split(", "), [variable["text"] or ""]))
        else:
            raise SystemExit(f"playbooks/{playbook}.yml: put two spaces between name and text in: {line}")
    return [(names, " ".join(texts).replace("<br> <br>", "<br>").strip()) for names, texts in entries]


def _default_and_meaning(text: str) -> tuple[str, str]:
    default = ""
    stated = _DEFAULT.search(text)
    if stated and (stated.end() == len(text) or ". " not in text[:stated.start()]):
        default, text = stated["value"], text[:stated.start()] + text[stated.end():]
    elif choice := _DEFAULT_CHOICE.search(text):
        default, text = choice[1], text.replace(choice[0], choice[1])
    is_value = re.fullmatch(r"\S+|\[.*\]", default)
    return f"`{default}`" if is_value else _marked(default), _marked(text).replace("|", "\\|")


def _marked(text: str) -> str:
    """Return a text in which names are code, and pages and playbooks are links."""
    return _NAME.sub(lambda name: _link_or_code(name[0]), text)


def _link_or_code(name: str) -> str:
    short = name.removeprefix("metal.nodenet.")
    if name.startswith(("docs/", "roles/")):
        title = (TOP / name).read_text(encoding="utf-8").partition("\n")[0].removeprefix("# ")
        return f"[{title}]({name.removeprefix('docs/') if name.startswith('docs/') else '../' + name})"
    if name.endswith(".yml") and name.removesuffix(".yml") in PLAYBOOKS:
        return f"[`{name.removesuffix('.yml')}`](#metalnodenet{name.removesuffix('.yml')})"
    if short != name and (TOP / "roles" / short).is_dir():
        return f"[`{name}`](../roles/{short}/README.md)"
    if short != name and (TOP / f"plugins/modules/{short}.py").exists():
        return f"[`{name}`](modules/{short}.md)"
    return f"`{name}`"
