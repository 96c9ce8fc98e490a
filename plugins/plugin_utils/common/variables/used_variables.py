# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the variables that a user's playbook uses. They are the user's own, whatever their names resemble.

To set a variable is no use of it, and neither is a comment. So a misspelled name stays unused.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from ansible import context

from ..runtime.running_playbook import file_of, running_playbook
from .play_files import FileText, PlayFiles, texts_in
from .site import site_paths

_PROBE_TASKS = "nodenet_probe_tasks"
#: These test the keys that lead to a text. The first have an expression without braces, or the name of a result.
_is_expression = re.compile(r"\.((changed_|failed_|break_)?when|until|assert\.that|debug\.var|register"
                            r"|loop_control\.(loop|index)_var)$").search
_inline_expression = re.compile(r"\.(debug|assert)$").search
_set_variable = re.compile(r"(?:^|\.(?:vars|set_fact|roles|dependencies))\.(\w+)$").search
_declared_option = re.compile(r"\.argument_specs\.[^.]+\.options\.(\w+)").match
_jinja_code = re.compile(r"\{#.*?#\}|\{%-?\s*raw\b.*?endraw\s*-?%\}|\{\{(.*?)\}\}|\{%(.*?)%\}", re.DOTALL).findall
_words = re.compile(r"[A-Za-z_]\w*").findall


class _Reading(NamedTuple):
    """The words in the files of a playbook."""

    files: Sequence[Path]
    #: The variables that have chosen files, with their values.
    choices: Mapping[str, Any]
    words: frozenset[str]


#: A task that checks all hosts usually reads the files only once.
_READINGS: list[_Reading] = []


def used_by_variables(names: Iterable[str], values: Mapping[str, Any]) -> set[str]:
    """Return the words in the templates of these variables, and of the variables that they use."""
    used: set[str] = set()
    pending = list(names)
    while pending:
        name = pending.pop()
        if name not in ("vars", "hostvars", "ansible_facts"):
            new = {word for entry in texts_in(values.get(name)) for word in _in_templates(entry.text)} - used - {name}
            used |= new
            pending += new
    return used


def used_by_plays(values: Mapping[str, Any], plays: Sequence[Any] | None = None) -> set[str]:
    """Return the words that plays use, also through the variables of a host. The default is the running playbook."""
    others = []
    if plays is None:
        playbook = running_playbook()
        plays = playbook.plays if playbook else ()
        others = [Path(path) for path in context.CLIARGS.get("args") or ()] if playbook else []
    if isinstance(probes := values.get(_PROBE_TASKS), str):
        others += map(Path, site_paths([probes], "{{ playbook_dir }}"))
    words = _words_of_files(plays, others, values)
    return {*words, *used_by_variables(words, values)}


def _words_of_files(plays: Sequence[Any], others: Sequence[Path], values: Mapping[str, Any]) -> frozenset[str]:
    paths = [*map(file_of, plays), *others]
    for reading in _READINGS:
        if reading.files == paths and all(values.get(name) is value for name, value in reading.choices.items()):
            return reading.words
    files = PlayFiles(dict.fromkeys(path.parent for path in paths), values)
    for play in plays:
        files.add_play(play)
    for path in others:
        files.add_file(path)
    words = frozenset(word for entry in files.texts for word in _used_in(entry))
    _READINGS.append(_Reading(paths, {name: values.get(name) for name in files.variables}, words))
    return words


def _used_in(entry: FileText) -> set[str]:
    words = set(_in_templates(entry.text))
    if _is_expression(entry.keys) or _inline_expression(entry.keys):
        words.update(_words(entry.text))
    if option := _declared_option(entry.keys):
        words.add(option[1])
    if variable := _set_variable(entry.keys):
        words.discard(variable[1])
    return words


def _in_templates(text: str) -> list[str]:
    return [word for code in _jinja_code(text) for word in _words("".join(code))]
