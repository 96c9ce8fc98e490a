# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the state of another node from saved files, such as ``node-1.iptables-save`` and ``node-1.nft``."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, TypeVar

from ..files.content import NO_MEMORY, InputError, InputFile, check_not_redacted, read_text
from ..files.terminal import is_terminal_line, skipped_note
from ..messages import one_line, short_repr
from ..netfilter.errors import BackendError, SaveFormatError
from ..netfilter.kernel.backend import IptablesTools
from ..netfilter.kernel.iptables import BACKENDS, LEGACY, NFT, base_name
from ..netfilter.model import CurrentSet
from ..netfilter.rules.save_format import Dump
from ..netfilter.saved.ipsets import read_ipsets
from ..netfilter.saved.iptables import read_iptables
from ..netfilter.saved.native_tables import with_missing_tables, with_placeholders
from ..netfilter.saved.tools import SavedRules, saved_tools
from .all_parts import PARTS
from .part import Part, SavedFile
from .parts.host import HOSTNAME
from .parts.nft_tables import RULESET_FILE
from .saved_network import NETWORK_FILES, NETWORK_PARTS, lacking_files, network_facts
from .state import NodeState

_IPSETS = SavedFile("ipset-save", "ipset save", read_ipsets)
#: The suffixes of a node's files, with the commands that print their content.
COMMANDS = {**{f"{tool}{backend}-save": f"{tool}{backend}-save" for tool in ("iptables", "ip6tables")
               for backend in ("", "-nft", "-legacy")},
            **{file.suffix: file.command
               for file in (_IPSETS, *(file for part in PARTS for file in part.files), *NETWORK_FILES)}}
#: What can follow a suffix.
ENDINGS = ("", ".txt", ".json", ".gz", ".txt.gz", ".json.gz")
#: The files of a node by suffix. A support bundle can have one for each table.
NodeFiles = Mapping[str, Sequence[InputFile]]
_Value = TypeVar("_Value")


def find_node_files(path: str) -> NodeFiles:
    """Return the files whose names consist of this path and a suffix."""
    found = {suffix: [InputFile(name, name) for ending in ENDINGS if os.path.exists(name := f"{path}.{suffix}{ending}")]
             for suffix in COMMANDS}
    return {suffix: files for suffix, files in found.items() if files}


class SavedState(NodeState):
    """The rules and sets in the files of one node. Nothing is read from this machine."""

    def __init__(self, path: str, files: NodeFiles | None = None, bundle: str = "") -> None:
        """``path``: that of the files without suffix. It ends with the name of the node.

        ``files``: by default, those at this path. ``bundle``: the name of the support bundle that they are from.
        """
        super().__init__()
        self._path, self.bundle = path, bundle
        self._files = dict(find_node_files(path) if files is None else files)
        self.facts[HOSTNAME.key] = os.path.basename(path)
        for suffix, (first, *others) in self._files.items() if not bundle else ():
            self._files[suffix] = [first]
            self.warnings += [f"{one.title} is skipped, because {first.title} exists" for one in others]

    def has_file(self, suffix: str) -> bool:
        """Return whether a file was saved, even an empty one."""
        return suffix in self._files

    def lacking_network_commands(self) -> list[str]:
        """Return the commands without whose output the node's routes are not evaluated."""
        return [file.command for file in lacking_files(self._content)]

    def _load(self, part: Part[Any]) -> None:
        if part in NETWORK_PARTS:
            self.facts.update(self._once("network", lambda: network_facts(self._content, self.warnings)))
        with suppress(BackendError):
            if part.files and (value := part.from_files(*map(self._content, part.files))) is not None:
                self.facts.setdefault(part.key, value)

    def _read_sets(self) -> Mapping[str, CurrentSet]:
        sets: Mapping[str, CurrentSet] = self._content(_IPSETS)
        return sets

    def _list_table(self, family: str, name: str) -> str | None:
        listings: Mapping[str, str] = self._content(RULESET_FILE)
        return listings.get(f"{family} {name}")

    def _find_tools(self, family: str) -> IptablesTools:
        found, plain = [], f"{base_name(family)}-save"
        for backend in ("", *BACKENDS):
            suffix = f"{base_name(family)}-{backend}-save" if backend else plain
            found += [SavedRules(file.title, *rules, backend) for file in self._files.get(suffix, ())
                      if (rules := self._read(file, suffix, partial(self._read_iptables, family, backend)))]
        if not found:
            raise self._missing(plain)
        return saved_tools(family, found, self._advice(plain), self.warnings)

    def _read_iptables(self, family: str, backend: str, text: str, skipped: list[int]) -> tuple[Dump, str] | None:
        """Return the result of ``read_iptables``, completed with the listing of nft."""
        listings: Mapping[str, str] = {}
        # Whoever needs the listing reports its errors.
        with suppress(BackendError, SaveFormatError):
            listings = {} if backend == LEGACY else self._content(RULESET_FILE)
        text, converted = with_missing_tables(text, family, listings)
        rules = read_iptables(text, skipped)
        if rules and converted:
            rules = Dump(rules[0].text, converted_tables=converted), rules[1]
        if rules and (backend == NFT or "(nf_tables)" in text):
            return with_placeholders(rules[0], family, listings), rules[1]
        return rules

    def _content(self, saved: SavedFile) -> Any:
        def read() -> Any:
            for file in self._files.get(saved.suffix, ()):
                if (content := self._read(file, saved.suffix, saved.parse)) is not None:
                    return content
            raise self._missing(saved.suffix)

        return self._once(("file", saved.suffix), read)

    def _read(self, file: InputFile, suffix: str, parse: Callable[[str, list[int]], _Value]) -> _Value | None:
        """Return the parsed file. In a support bundle, a command may have failed: then warn, and return None."""
        skipped: list[int] = []
        try:
            text = read_text(file.path)
            check_not_redacted(text)
            content = parse(text, skipped)
            lines = [] if content else text.split("\n")
            for number in skipped if lines else ():
                if not is_terminal_line(lines[number - 1].strip()):
                    raise InputError(f"not a line of {COMMANDS[suffix]}: {short_repr(lines[number - 1])}", number)
        except (InputError, MemoryError) as error:
            message = f"{file.title} {str(error) or NO_MEMORY}. {self._advice(suffix)}"
            if not self.bundle:
                raise SaveFormatError(message) from None
            self.warnings.append(message)
            return None
        self.warnings += skipped_note(file.title, skipped)
        return content

    def _advice(self, suffix: str) -> str:
        return (f"Save {'it' if suffix.endswith('.json') else 'all rules'} again, as root on the node: "
                f"{COMMANDS[suffix]} > {self.hostname()}.{suffix}")

    def _missing(self, suffix: str) -> BackendError:
        if self.bundle:
            return BackendError(f"{self.bundle} has no output of {COMMANDS[suffix]} for this node", missing=True)
        problem = (f"{self._files[suffix][0].title} is empty" if suffix in self._files
                   else f"{self._path}.{suffix} does not exist")
        return BackendError(f"{problem}. Save the output of {COMMANDS[suffix]} there, as root on the node"
                            f"{self._similar_files()}", missing=True)

    def _similar_files(self) -> str:
        known = tuple(f".{suffix}{ending}" for suffix in COMMANDS for ending in ENDINGS)
        is_similar = re.compile(rf"{re.escape(self.hostname())}(?![a-z0-9])", re.IGNORECASE).match
        with suppress(OSError):
            names = sorted(name for name in os.listdir(os.path.dirname(self._path) or ".")
                           if is_similar(name) and name.removeprefix(self.hostname()) not in known)
            if names:
                return f". These files were not read: {one_line(', '.join(names))}"
        return ""
