# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads reports with a real parser of Markdown."""

from __future__ import annotations

import re

from markdown_it import MarkdownIt

#: Texts that do something in Markdown, HTML or a terminal.
MARKUP = ["*a*", "_a_ b", "__a__", "a ~~b~~", "`a`", "``` a", "[a b](c)", "![a](b)", "<b>a</b>", "<!-- a", "&lt;",
          "a | b", "a\\| b\\", "# a #", "> a", "- a", "1. a", "---", "[a]", "https://a.example", "www.a.example",
          "@all", "#12", ":fire:", "$a$", "a\x1b[2J", "a\n# b", "a\rb", "a\u202eb", "a\x9b2J", "caf\udce9", "a\uffff"]
#: What GitHub and GitLab turn into links, emoji and formulas, unless it is code.
_EXTENSIONS = re.compile(r"://|www\.|@\w|#\d|:\w+:|\$")
_PARSER = MarkdownIt("commonmark").enable(["table", "strikethrough"])


def _tokens(markdown):
    return [child for token in _PARSER.parse(markdown) for child in token.children or [token]]


def markup_in(markdown):
    """Return the structure of a document without its texts."""
    return [token.type for token in _tokens(markdown) if token.type not in ("text", "code_inline")
            or (token.type == "text" and _EXTENSIONS.search(token.content))]


def text_of(markdown):
    """Return what a reader sees."""
    return "".join(token.content for token in _tokens(markdown))
