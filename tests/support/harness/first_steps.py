# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The files and commands with which the guides begin, as the manual has them.

The names with ``PLAIN`` are for nodes without kube-proxy, on which the role writes the Services.
"""

from __future__ import annotations

from pathlib import Path

from support.harness.manual_page import PageBlock, blocks_of

_DOCS = Path(__file__).parents[3] / "docs"


def section_of(page: str, heading: str = "") -> str:
    """Return the text below a heading of a page in docs, by default that below its title."""
    text = (_DOCS / page).read_text(encoding="utf-8")
    if heading:
        _before, found, text = text.partition(f"\n## {heading}\n")
        assert found, f"{page} has no section {heading}"
    return text.partition("\n## ")[0]


def _marked(block: PageBlock) -> str:
    mark = f"{block.kind}: {block.argument}" if block.argument else block.kind
    return f"<!-- {mark} -->\n```\n{block.text}```\n"


#: Directory, site.yml, inventory.yml, review, its output, write and undo.
EXAMPLE = blocks_of((_DOCS.parent / "README.md").read_text(encoding="utf-8"))
_, _SITE, _INVENTORY, *_ = EXAMPLE
_, _MORE, _REVIEW, _, _WRITE = blocks_of(section_of("guide/first-write.md", "Review and write"))
[_UNDO] = blocks_of(section_of("guide/first-write.md", "Undo"))
_PLAIN_EXPORT, _PLAIN_INVENTORY = blocks_of(section_of("follow.md", "Nodes without kube-proxy"))[:2]
#: The file that adds Calico's rules to the plain inventory.
[CALICO] = blocks_of(section_of("guide/recipes.md", "Add Calico's rules"))

FILES = {_SITE.argument: _SITE.text, _INVENTORY.argument: _INVENTORY.text + _MORE.text}
PLAIN_FILES = {block.argument: block.text for block in (_SITE, _PLAIN_INVENTORY)}
#: Export, review, write and undo.
PLAIN_COMMANDS = [block.text for block in (_PLAIN_EXPORT, _REVIEW, _WRITE, _UNDO)]
#: A page that writes the Services and Calico's rules.
PLAIN_PAGE = "".join(map(_marked, (_PLAIN_EXPORT, _SITE, _PLAIN_INVENTORY, CALICO, _REVIEW, _WRITE)))
