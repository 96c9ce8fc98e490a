# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads a cluster file on the controller. Unlike ``module_utils/cluster/file.py``, it can read YAML."""

from __future__ import annotations

import gc
import math
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import yaml

from ...module_utils.cluster.file import EXPORT_ADVICE, ClusterFileError, decompress, list_items, parse_json, read_file
from ...module_utils.cluster.transcript import is_json
from ...module_utils.files import limits
from ...module_utils.files.content import NO_MEMORY
from ...module_utils.messages import one_line, short_repr
from ..vault import decrypted_path

_SafeLoader: Any = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
_TAG = "tag:yaml.org,2002:"
#: Size of a node while the sizes of its children are computed.
_IN_PROGRESS = -1


def load_items(path: str, warnings: list[str] | None = None) -> list[Any]:
    """Return the objects in a JSON or YAML file, also with gzip and Ansible Vault. Raises ``ClusterFileError``."""
    with no_garbage_collection():
        return list_items(path, parse_documents(path, decompress(path, read_file(decrypted_path(path)), warnings)))


def parse_documents(path: str, data: bytes) -> list[Any]:
    """Return the documents in the content of a JSON or YAML file. Raises ``ClusterFileError``."""
    if is_json(data):
        return parse_json(path, data)
    try:
        documents = parse_yaml(data)
    except (yaml.YAMLError, ValueError, TypeError, RecursionError) as error:
        raise ClusterFileError(f"cluster: {path} is not valid YAML: {one_line(error)}. {EXPORT_ADVICE}") from None
    except MemoryError:
        raise ClusterFileError(f"cluster: {path} {NO_MEMORY}") from None
    if not documents:
        raise ClusterFileError(f"cluster: {path} is empty")
    return documents


@contextmanager
def no_garbage_collection() -> Iterator[None]:
    """Disable garbage collection, which takes longer than reading when millions of objects are created."""
    enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if enabled:
            gc.enable()


class _Loader(_SafeLoader):  # type: ignore[misc]
    """Reads dates as strings, like JSON."""

    yaml_implicit_resolvers = {
        first: [(tag, pattern) for tag, pattern in resolvers if tag != _TAG + "timestamp"]
        for first, resolvers in _SafeLoader.yaml_implicit_resolvers.items()}
    _depth = 0

    def descend_resolver(self, current_node: Any, _index: Any) -> None:
        """Count the levels. The parser in C has no limit, and would overflow the stack."""
        self._depth += 1
        if self._depth > limits.NESTING:
            raise _error(current_node, f"more than {limits.NESTING} levels are nested")

    def ascend_resolver(self) -> None:
        """Leave a level."""
        self._depth -= 1


def parse_yaml(data: bytes) -> list[Any]:
    """Return the documents in a file, without empty ones. Raises ``yaml.YAMLError``, and errors of Python's types."""
    has_aliases = b"&" in data and b"*" in data
    loader = _Loader(data)
    converter = _Converter(loader)
    documents = []
    try:
        while loader.check_node():
            node = loader.get_node()
            if has_aliases:
                _check_aliases(node, limits.ALIAS_CHARACTERS + limits.ALIAS_FACTOR * len(data))
            documents.append(converter.convert(node))
    finally:
        loader.dispose()
    return [document for document in documents if document is not None]


class _Converter:
    """Converts YAML nodes to Python values. PyYAML's constructor is several times slower and accepts duplicate keys."""

    def __init__(self, loader: Any) -> None:
        self._scalars: dict[str, Callable[[Any], Any]] = {
            _TAG + "str": lambda node: node.value, _TAG + "null": lambda _node: None,
            _TAG + "int": loader.construct_yaml_int, _TAG + "float": loader.construct_yaml_float,
            _TAG + "bool": loader.construct_yaml_bool}

    def convert(self, node: Any) -> Any:
        """Return the value of a node. Raises ``yaml.YAMLError`` for values that JSON does not have."""
        if isinstance(node, yaml.MappingNode):
            return self._mapping(node)
        if isinstance(node, yaml.SequenceNode):
            return [self.convert(each) for each in node.value]
        scalar = self._scalars.get(node.tag)
        if scalar is None:
            raise _error(node, f"{short_repr(node.tag)} is not a JSON type")
        value = scalar(node)
        if isinstance(value, float) and not math.isfinite(value):
            raise _error(node, f"{short_repr(node.value)} is not a JSON number")
        return value

    def _mapping(self, node: Any) -> dict[str, Any]:
        value: dict[str, Any] = {}
        for key_node, value_node in node.value:
            if key_node.tag != _TAG + "str":
                raise _error(key_node, f"key {short_repr(key_node.value)} is not a string")
            if key_node.value in value:
                raise _error(key_node, f"key {short_repr(key_node.value)} appears twice")
            value[key_node.value] = self.convert(value_node)
        return value


def _check_aliases(root: Any, limit: int) -> None:
    """Refuse a document that a few aliases expand to a huge or endless value, before it is expanded."""
    sizes: dict[int, int] = {}

    def size(node: Any) -> int:
        known = sizes.get(id(node))
        if known == _IN_PROGRESS:
            raise _error(node, "an alias refers to a value that contains it")
        if known is not None:
            return known
        sizes[id(node)] = _IN_PROGRESS
        if isinstance(node, yaml.MappingNode):
            total = 1 + sum(size(key) + size(value) for key, value in node.value)
        elif isinstance(node, yaml.SequenceNode):
            total = 1 + sum(map(size, node.value))
        else:
            total = 1 + len(node.value)
        sizes[id(node)] = total
        return total

    expanded = size(root)
    if expanded > limit:
        raise _error(root, f"aliases expand the document to {short_repr(expanded)} characters. The limit is {limit}")


def _error(node: Any, text: str) -> Exception:
    return yaml.constructor.ConstructorError(None, None, text, node.start_mark)
