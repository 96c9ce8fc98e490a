# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a small part of the node state provides. The parts are in ``parts/``, and ``all_parts.py`` lists them."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Generic, NamedTuple, TypeVar

if TYPE_CHECKING:
    from .state import NodeState

_Value = TypeVar("_Value")


class SavedFile(NamedTuple):
    """A file with the output of a command, such as ``node-1.ip-addr``."""

    suffix: str
    command: str
    #: Parses the text, and adds the numbers of the lines that it skips to the list. Raises ``InputError``.
    parse: Callable[[str, list[int]], Any]


class Part(Generic[_Value]):
    """One part of the node state. ``NodeState.read`` returns its value, and ``NodeState.has`` whether it is known."""

    def __init__(self, key: str, title: str, *, read: Callable[[NodeState], Any] | None,
                 from_json: Callable[[Any], _Value], unknown: object, files: Sequence[SavedFile] = (),
                 from_files: Callable[..., Any] = lambda content: content) -> None:
        """Describe a part. ``read``, ``unknown`` and ``from_files`` give values that JSON can hold."""
        #: Archives of ``collect`` have the part under this key. A new key or form needs a new version of that format.
        self.key = key
        #: For messages, such as ``UDP flows``.
        self.title = title
        #: Reads the part on this machine. Raises ``NetfilterError``. None if only saved files have the part.
        #: A result of None means that the part is unknown, unless ``unknown`` is None, too.
        self.read = read
        self.from_json = from_json
        #: What stands for the part in a state that lacks it.
        self.unknown = unknown
        #: The part is known if all of these files were saved. ``from_files`` gets the content of each, and returns
        #: None if they lack the part.
        self.files = files
        self.from_files = from_files
