# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the state of another node from saved files, such as ``node-1.iptables-save`` and ``node-1.nft``."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import cached_property, partial
from itertools import combinations
from typing import Any, TypeVar

from ..files.content import NO_MEMORY, IncompleteOutput, InputError, InputFile, check_not_redacted, read_text
from ..files.terminal import is_bare_command, is_terminal_line, skipped_note
from ..messages import one_line, short_repr
from ..netfilter.backend_names import BACKENDS, LEGACY, NFT
from ..netfilter.errors import BackendError, SaveFormatError
from ..netfilter.kernel.backend import IptablesTools
from ..netfilter.kernel.iptables import base_name
from ..netfilter.model import FAMILIES, CurrentSet
from ..netfilter.nftables.model import NFT_FAMILIES
from ..netfilter.rules.save_format import Dump, native_table_in
from ..netfilter.saved.commands import ListCommand, commands_in
from ..netfilter.saved.ip_json import SavedListing
from ..netfilter.saved.iptables import read_iptables
from ..netfilter.saved.native_tables import with_missing_tables, with_placeholders
from ..netfilter.saved.tools import NEEDED_TABLES, SavedRules, saved_tools
from .part import Part, SavedFile
from .parts.host import HOSTNAME
from .parts.network import NETWORK
from .parts.nft_tables import RULESET_FILE
from .saved_names import COMMANDS, ENDING, FILES, IPSETS, UNKNOWN, NodeFiles, find_node_files, split_name
from .saved_network import NETWORK_FILES, NETWORK_PARTS, SavedNetwork
from .state import NodeState

_Value = TypeVar("_Value")


class SavedState(NodeState):
    """The rules and sets in the files of one node. Nothing is read from this machine."""

    def __init__(self, path: str, files: NodeFiles | None = None, bundle: str = "",
                 skips_bad_files: bool = False) -> None:
        """``path``: that of the files without suffix. It ends with the name of the node.

        ``files``: by default, those at this path. ``bundle``: the name of the support bundle that they are from.
        ``skips_bad_files``: a file that cannot be read is a warning and counts as missing. Otherwise it is an error.
        """
        super().__init__()
        self._path, self.bundle, self._skips_bad_files = path, bundle, skips_bad_files or bool(bundle)
        self.facts[HOSTNAME.key] = os.path.basename(path)
        #: By suffix: why a file was skipped, and whether it is damaged.
        self.skipped_files: dict[str, tuple[str, bool]] = {}
        files = find_node_files(path) if files is None else files
        self._files = {suffix: self._without_copies(of_suffix) for suffix, of_suffix in files.items()
                       if suffix != UNKNOWN}
        #: For each saved ``nft list``, whether it has listed all tables.
        self._nft_is_whole: list[bool] = []
        #: The suffixes of the files in which iptables-save only says that it cannot show the tables.
        self._only_native: set[str] = set()
        self._warn_about_names()
        self._unknown = ""
        if UNKNOWN in files:
            self._unknown = f"These files were not read: {_names(files[UNKNOWN])}"
            self.warnings.append(f"{self._unknown}. Each file must have the output of one command, and a name such as "
                                 f"{self.hostname()}.iptables-save or {self.hostname()}.ip-route.txt")

    def _warn_about_names(self) -> None:
        for suffix, files in self._files.items():
            for file in files:
                name = split_name(os.path.basename(file.title))
                if name and not self.bundle and suffix in COMMANDS and name.contradicts(suffix):
                    command = re.sub(r" -[dj]| show table all", "", COMMANDS[suffix])
                    self.warnings.append(f"{_names([file])} is named after another command, but has the output of "
                                         f"{command}, and is read as that")

    def has_only_some_nft_tables(self) -> bool:
        """Return whether command lines show that single tables of nftables were saved."""
        return bool(self._listings()) and not any(self._nft_is_whole)

    def has_file(self, suffix: str) -> bool:
        """Return whether a file was saved, even an empty one, and was not skipped."""
        return suffix in self._files and suffix not in self.skipped_files

    def damaged_files(self, start: str = "") -> list[str]:
        """Return the suffixes that begin with ``start`` and whose files were skipped as damaged."""
        return [suffix for suffix, (_reason, is_damaged) in self.skipped_files.items()
                if is_damaged and suffix.startswith(start)]

    def read_all(self) -> None:
        """Read each file, so that the warnings name all that cannot be used."""
        readers: list[Callable[[], object]] = [
            *(partial(self.tools, family) for family in FAMILIES), *(partial(self._content, file) for file in FILES),
            partial(self.has, NETWORK)]
        for read in readers:
            with suppress(BackendError, SaveFormatError):
                read()

    def lacks_rules(self, family: str) -> bool:
        """Return whether tables that probably have rules of Kubernetes or the CNI were not saved."""
        has_listing, is_partial = bool(self._listings()), set(unsaved_tables(self, family)) & set(NEEDED_TABLES)
        if is_partial or self.damaged_files(base_name(family)):
            return True
        with suppress(BackendError):
            if any(dump.has_chain(("KUBE-SERVICES",)) for dump in self.dumps(family).values()):
                return RULESET_FILE.suffix in self.damaged_files()
            return RULESET_FILE.suffix in self.skipped_files
        if self.has_only_some_nft_tables():
            return f"{NFT_FAMILIES[family]} kube-proxy" not in self._listings()
        return not has_listing

    def lacking_network_commands(self, family: str) -> list[str]:
        """Return the commands without whose output the node's routes are not evaluated completely."""
        return [file.command for file in self._network.lacking_for([family])]

    def _without_copies(self, files: Sequence[InputFile]) -> list[InputFile]:
        """Return one of the files whose names differ only in their endings."""
        first: dict[str, InputFile] = {}
        for file in sorted(files, key=lambda file: file.title.endswith(".gz")):
            kept = first.setdefault(re.sub(f"{ENDING}$", "", file.title), file)
            if kept != file:
                self.warnings.append(f"{file.title} is skipped, because {kept.title} exists")
        return list(first.values())

    @cached_property
    def _network(self) -> SavedNetwork:
        return SavedNetwork(self._content)

    def _warn_about_network(self, text: str) -> None:
        files = [file for saved in NETWORK_FILES if self.has_file(saved.suffix) for file in self._files[saved.suffix]]
        self.warnings.append(f"{text}. These files were read: {_names(files)}")

    def _network_facts(self) -> dict[str, Any]:
        facts = self._network.facts(self._warn_about_network)
        if unused := self._network.unused_files:
            self.warnings.append(
                f"Output that may be partial is not used, in: {one_line(', '.join(unused))}. Save one command in each "
                "file, without -br and filters. If the output has a whole table or link, write its command in the "
                "first line")
        return facts

    def _load(self, part: Part[Any]) -> None:
        if part in NETWORK_PARTS:
            self.facts.update(self._once("network", self._network_facts))
        with suppress(BackendError):
            if part.files and (value := part.from_files(*map(self._content, part.files))) is not None:
                self.facts.setdefault(part.key, value)

    def _read_sets(self) -> Mapping[str, CurrentSet]:
        sets: Mapping[str, CurrentSet] = self._content(IPSETS)
        return sets

    def _list_table(self, family: str, name: str) -> str | None:
        listings: Mapping[str, str] = self._content(RULESET_FILE)
        return listings.get(f"{family} {name}")

    def _find_tools(self, family: str) -> IptablesTools:
        found, plain = [], f"{base_name(family)}-save"
        suffixes = {"": plain, **{backend: f"{base_name(family)}-{backend}-save" for backend in BACKENDS}}
        for backend, suffix in suffixes.items():
            found += [SavedRules(file.title, *rules, backend) for file in self._files.get(suffix, ())
                      if (rules := self._read(file, suffix, partial(self._read_iptables, family, backend, suffix)))]
        skipped = [suffix for suffix in suffixes.values() if suffix in self.skipped_files]
        # The rules that seem to be missing can be in a file that was skipped.
        if not found or (skipped and not self.bundle and not any(
                rules.dump.has_chain(("KUBE-SERVICES",)) for rules in found)):
            raise self._missing(next(iter([*skipped, *sorted(self._only_native & {*suffixes.values()})]), plain))
        if any(self._is_listed_by_nft(family, rules) for rules in found):
            found = [rules._replace(backend=rules.backend or NFT) if rules.option else rules for rules in found]
        return saved_tools(family, found, self._advice(plain), self.warnings)

    def _is_listed_by_nft(self, family: str, rules: SavedRules) -> bool:
        """Return whether the output of ``-S`` or ``-L``, which names no backend, is that of the nft backend."""
        if not rules.option:
            return False
        for name, table in rules.dump.tables.items():
            listed = set(re.findall(r"\tchain (\S+) ", self._listings().get(f"{NFT_FAMILIES[family]} {name}", "")))
            if (own := table.chains.keys() - table.policies.keys()) and 2 * len(own & listed) > len(own):
                return True
        return False

    def _listings(self) -> Mapping[str, str]:
        # Whoever needs the listing reports its errors.
        with suppress(BackendError, SaveFormatError):
            listings: Mapping[str, str] = self._content(RULESET_FILE)
            return listings
        return {}

    def _read_iptables(self, family: str, backend: str, suffix: str, text: str,
                       skipped: list[int]) -> tuple[Dump, str] | None:
        """Return the result of ``read_iptables``, completed with the listing of nft."""
        listings = {} if backend == LEGACY else self._listings()
        text, converted = with_missing_tables(text, family, listings)
        rules = read_iptables(text, skipped)
        if not rules and native_table_in(text):
            self._only_native.add(suffix)
        if rules and converted:
            rules = Dump(rules[0].text, converted_tables=converted), rules[1]
        if rules and (backend == NFT or "(nf_tables)" in text):
            return with_placeholders(rules[0], family, listings), rules[1]
        return rules

    def _content(self, saved: SavedFile) -> Any:
        def read() -> Any:
            contents = [self._with_origin(content, file) for file in self._files.get(saved.suffix, ())
                        if (content := self._read(file, saved.suffix, saved.parse)) is not None]
            if not contents:
                raise self._missing(saved.suffix)
            # The files of a bundle are from one moment.
            if not self.bundle and any(_overlap(*pair) for pair in combinations(map(_unfiltered, contents), 2)):
                self.warnings.append(f"These files have different output of {saved.command}, and were combined: "
                                     f"{_names(self._files[saved.suffix])}. If they were saved at different times, "
                                     "keep only one")
            if isinstance(contents[0], list):
                return [entry for content in contents for entry in content]
            return {key: value for content in reversed(contents) for key, value in content.items()}

        return self._once(("file", saved.suffix), read)

    def _with_origin(self, content: Any, file: InputFile) -> Any:
        """Add to the listings of ``ip`` and ``bridge`` what the name of their file tells."""
        if not _has_listings(content):
            return content
        title = os.path.basename(file.title)
        name = split_name(title)
        command = ListCommand("", selector=name.selector) if name and name.selector else None
        is_documented = name is not None and name.suffix != UNKNOWN
        return [listing._replace(command=listing.command or command, title=title,
                                 is_scripted=bool(self.bundle) or (is_documented and listing.is_json))
                for listing in content]

    def _parse(self, text: str, suffix: str, parse: Callable[[str, list[int]], _Value]) -> tuple[_Value, list[int]]:
        """Return the content of a file, and the lines with prompts and messages. Raises ``InputError``."""
        check_not_redacted(text)
        commands = [] if suffix.startswith(("ip-", "ip6-", "bridge-")) else commands_in(text)
        if any(command.hides_rules for command in commands):
            raise IncompleteOutput("is partial, because its command line has a filter")
        skipped: list[int] = []
        content = parse(text, skipped)
        if suffix == RULESET_FILE.suffix:
            self._nft_is_whole += [command.selector == ("ruleset",) for command in commands] or [True]
        lines = text.split("\n") if skipped else []
        for number in skipped:
            if not content and not is_terminal_line(lines[number - 1].strip()):
                raise InputError(f"not a line of {COMMANDS[suffix]}: {short_repr(lines[number - 1])}", number)
        return content, [number for number in skipped if not is_bare_command("".join(lines[number - 1:number]).strip())]

    def _read(self, file: InputFile, suffix: str, parse: Callable[[str, list[int]], _Value]) -> _Value | None:
        """Return the parsed file. Return None if it is skipped."""
        try:
            content, skipped = self._parse(read_text(file.path), suffix, parse)
        except (InputError, MemoryError) as error:
            message = f"{file.title} {str(error) or NO_MEMORY}. {self._advice(suffix)}"
            if not self._skips_bad_files:
                raise SaveFormatError(message) from None
            self.warnings.append(message)
            self.skipped_files[suffix] = message, not self.bundle and not isinstance(error, IncompleteOutput)
            return None
        self.warnings += skipped_note(file.title, skipped)
        return content

    def _advice(self, suffix: str) -> str:
        return (f"Save {'all rules' if suffix.endswith(('-save', 'nft')) else 'it'} again, as root on the node: "
                f"{COMMANDS[suffix]} > {self.hostname()}.{suffix}")

    def _missing(self, suffix: str) -> BackendError:
        if suffix in self._only_native:
            return BackendError(f"{self._files[suffix][0].title} has no rules, because only nft can show its tables. "
                                f"{self._advice(RULESET_FILE.suffix)}", missing=True)
        if self.bundle:
            return BackendError(f"{self.bundle} has no output of {COMMANDS[suffix]} for this node", missing=True)
        if suffix in self.skipped_files:
            return BackendError(self.skipped_files[suffix][0], missing=True)
        problem = (f"{self._files[suffix][0].title} is empty" if suffix in self._files
                   else f"{self._path}.{suffix} does not exist")
        sentences = (problem, f"Save the output of {COMMANDS[suffix]} there, as root on the node", self._unknown)
        return BackendError(". ".join(filter(None, sentences)), missing=True)


def unsaved_tables(node: NodeState, family: str) -> list[str]:
    """Return the tables that the saved output of iptables lacks, although the node may have them."""
    try:
        return [name for tool in node.tools(family).by_backend.values() for name in tool.unsaved_tables]
    except BackendError:
        return []


def _has_listings(content: object) -> bool:
    return isinstance(content, list) and any(isinstance(item, SavedListing) for item in content[:1])


def _unfiltered(content: Any) -> Any:
    """Return the entries of a parsed file, without those of a command that has selected some."""
    if not _has_listings(content):
        return content
    return [entry for listing in content if not listing.command or listing.command.selector in ((), ("table", "all"))
            for entry in listing.entries or ()]


def _overlap(first: Iterable[object], second: Iterable[object]) -> bool:
    """Return whether two parsed files are neither equal nor separate parts, such as those of two families."""
    return first != second and not set(map(repr, first)).isdisjoint(map(repr, second))


def _names(files: Sequence[InputFile]) -> str:
    return one_line(", ".join(os.path.basename(file.title) for file in files))
