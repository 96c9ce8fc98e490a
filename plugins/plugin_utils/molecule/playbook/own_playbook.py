# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads what a user's playbook can tell hosts apart by: their traits. ``likeness.py`` compares them.

This runs inside of the isolated Ansible, and runs no task and no lookup of a variable.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from ansible.errors import AnsibleError
from ansible.playbook import Playbook

from ...common.runtime.private_names import ciphertext_of, inventory_of
from ...common.runtime.templating import as_template, evaluate, with_variables
from ...common.variables.play_files import FileText, PlayFiles
from ...common.variables.references import References
from ...common.variables.role_defaults import ROLE_DEFAULTS
from ...common.variables.unknown_variables import without_used
from ..variables import is_read
from .playbook_files import files_of, needs_listing

#: Ansible's own variables, and those of the connection.
_OF_ANSIBLE = re.compile(r"ansible_.*|inventory_(hostname|hostname_short|file|dir)|groups|hostvars|vars|omit|"
                         r"play_hosts|playbook_dir|role_names")
_HOST_NAMES = {"inventory_hostname", "inventory_hostname_short"}
#: A template with one of these words can have side effects, or another value each time.
_IMPURE = {"lookup", "query", "q", "now", "random", "shuffle", "password_hash", "strftime"}
_NAMING_KEYS = ("_role.name", "_tasks", "_tasks.file", "include_vars", "include_vars.file", "template.src")
_jinja_parts = re.compile(r"\{\{-?(.*?)-?\}\}|\{%[-+]?\s*(?:el)?if\b(.*?)-?%\}", re.DOTALL).findall


class OwnPlaybook:
    """The plays of a playbook, and the files that they use. Raises ``AnsibleError`` if Ansible cannot load it."""

    def __init__(self, path: str, manager: Any, loader: Any, templar: Any) -> None:
        self._manager, self._loader, self._templar = manager, loader, templar
        self._path, self._references = Path(path), References()
        self._plays = []
        for play in Playbook.load(path, variable_manager=manager, loader=loader).get_plays():
            self._plays.append((play, self._hosts_of(play), _PlaySources(play, Path(path))))

    def traits(self, host: str, raw: Mapping[str, Any]) -> dict[str, Any]:
        """Return the value of each trait of a host, by its name. ``raw``: its variables in the inventory."""
        of_inventory = self._values(raw)
        traits = {name: given for name, given in of_inventory.items() if not is_read(name)}
        traits["its groups"] = dict.fromkeys(raw["group_names"], True)
        for number, (play, hosts, sources) in enumerate(self._plays, 1):
            # A play without hosts can still get some from group_by.
            if host in hosts or not hosts:
                variables = self._variables(play, inventory_of(self._manager).get_host(host))
                traits[f"play {number} ({play.get_name()})"] = {
                    "variables": {name: given for name, given in self._values(variables).items()
                                  if given != of_inventory.get(name)},
                    "expressions": [self._value(as_template(text), variables) for text in sources.expressions],
                    "mentions": sources.mentions(host)}
        return traits

    def with_play_variables(self, host: str, raw: Mapping[str, Any]) -> dict[str, Any]:
        """Return the variables of a host with those that only its plays and their roles set.

        The inventory wins, unlike in Ansible. So the checks fail if a play overrules it.
        """
        added: dict[str, Any] = {}
        for play, hosts, _sources in self._plays:
            if host in hosts:
                added.update(self._variables(play, inventory_of(self._manager).get_host(host)))
                for role in play.get_roles():
                    added.update({**role.vars, **role.get_role_params()})
        return {**{name: given for name, given in added.items() if (name, given) not in ROLE_DEFAULTS.items()}, **raw}

    def listing_key(self, raw: Mapping[str, Any]) -> str:
        """Return ``InventoryHost.needs_listing``, or an empty text. ``raw``: the variables of any host."""
        texts = [*files_of(self._path, raw).values(),
                 *(text for _play, _hosts, sources in self._plays for text in sources.texts.values())]
        return hashlib.sha256("".join(texts).encode()).hexdigest() if needs_listing(texts) else ""

    def without_used(self, near_misses: Mapping[str, str], raw: Mapping[str, Any]) -> dict[str, str]:
        """Return the misspelled variables of a host that the playbook does not use."""
        return without_used(near_misses, raw, [play for play, _hosts, _sources in self._plays])

    def _variables(self, play: Any, host: Any = None) -> dict[str, Any]:
        before = self._loader.get_basedir()
        self._loader.set_basedir(str(_file_of(play).parent))
        try:
            return dict(self._manager.get_vars(play=play, host=host))
        finally:
            self._loader.set_basedir(before)

    def _hosts_of(self, play: Any) -> set[str]:
        try:
            pattern = evaluate(with_variables(self._templar, self._variables(play)), play.hosts)
        except AnsibleError:
            # An earlier play computes the pattern.
            return set()
        return {host.name for host in inventory_of(self._manager).get_hosts(pattern, ignore_restrictions=True)}

    def _values(self, variables: Mapping[str, Any]) -> dict[str, Any]:
        return {name: self._value(given, variables) for name, given in variables.items()
                if not _OF_ANSIBLE.fullmatch(str(name))}

    def _value(self, given: Any, variables: Mapping[str, Any]) -> Any:
        """Evaluate a template that uses the host's name. Any other one differs only if its variables do."""
        words = self._references.of([""], [{"": given}, variables])
        if words & _HOST_NAMES and not words & _IMPURE:
            try:
                return _plain(evaluate(with_variables(self._templar, dict(variables)), given))
            except AnsibleError:
                # It also needs facts, results or a vault password.
                pass
        return _plain(given)


def _file_of(play: Any) -> Path:
    return Path(play.get_path().rpartition(":")[0])


def _plain(given: Any) -> Any:
    """Return a value for JSON. A pull request may lack the password of an encrypted one."""
    if ciphertext := ciphertext_of(given):
        return hashlib.sha256(str(ciphertext).encode()).hexdigest()
    if isinstance(given, Mapping):
        return {str(key): _plain(item) for key, item in given.items()}
    if isinstance(given, (list, tuple)):
        return [_plain(item) for item in given]
    return given


class _TaskFiles(PlayFiles):
    """The files that tasks name without a template. Those of other plays, or a guess, would make equal hosts differ."""

    ROLE_FOLDERS = ("tasks", "handlers", "templates", "files", "vars", "meta")

    def follow(self, entry: FileText, source: Path) -> None:
        """Add the role or the file that a task names."""
        if entry.keys.endswith(_NAMING_KEYS) and "{{" not in entry.text:
            super().follow(entry, source)


class _PlaySources:
    """The texts of a play, and of the roles, included files and templates that it uses."""

    def __init__(self, play: Any, playbook: Path) -> None:
        files = _TaskFiles([_file_of(play).parent], {})
        files.add_file(playbook)
        files.add_role(_file_of(play).parent)
        files.add_play(play)
        self.texts = files.contents
        expressions = {"".join(parts) for entry in files.texts for parts in _jinja_parts(entry.text)}
        expressions.update(entry.text for entry in files.texts if entry.keys.endswith(".when"))
        #: The templates whose value depends on the name of the host.
        self.expressions = sorted(f"{{{{ {text} }}}}" for text in expressions if "inventory_hostname" in text)

    def mentions(self, host: str) -> dict[str, list[str]]:
        """Return the lines that name a host, and those of the files that are named after it."""
        name = host if host.replace(".", "").isdigit() else host.partition(".")[0]
        has_name = re.compile(rf"(?<![^\W_]){re.escape(name)}(?![^\W_])").search
        mentions = {}
        for path, text in self.texts.items():
            if has_name(f"{path.parent.name}/{path.name}"):
                mentions[str(path)] = text.splitlines()
            elif name in text and has_name(text):
                mentions[str(path)] = list(filter(has_name, text.splitlines()))
        return mentions
