# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the Kubernetes objects in files and directories. No message quotes a file, because it can have Secrets."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache
from typing import Any, NamedTuple

import yaml

from ....module_utils.cluster.fields import typed_items
from ....module_utils.cluster.file import ClusterFileError, parse_json
from ....module_utils.cluster.transcript import is_json
from ....module_utils.files.content import NO_MEMORY, InputError, is_special, read_bytes, to_utf8
from ....module_utils.messages import first_names
from ...common.cluster.yaml_documents import parse_yaml, yaml_problem
from ...common.runtime.vault import decrypted_path
from .objects import ApiObject

RENDER_ADVICE = "Render it first, for example with helm template or envsubst, and give the output"
_SUFFIXES = (".yaml", ".yml", ".json", ".yaml.gz", ".yml.gz", ".json.gz")
KUSTOMIZATIONS = ("kustomization.yaml", "kustomization.yml", "Kustomization")
_OBJECT_KEYS = frozenset(("apiVersion", "kind", "metadata", "spec"))
_has_kind = re.compile(rb"""\bkind["']?\s*:""").search
#: Go's and Jinja's templates, outside of comments.
_template = re.compile(rb"(?m)^[^#\n]*?\{[{%]").search
_split_documents = re.compile(rb"(?m)^(?=---\s)").split
_has_anchor, _has_alias = re.compile(rb"&[\w-]").search, re.compile(rb"\*[\w-]").search
_quoted = re.compile(r"""['"].*['"]""")


class BrokenDocument(NamedTuple):
    """A document that is meant as an object, and lacks an identity."""

    content: Any
    error: str


class PathContent(NamedTuple):
    """What a file or a directory has."""

    #: Each with its file, in the order of ``kubectl apply -R``.
    objects: list[tuple[str, ApiObject]]
    kustomizations: list[str]
    #: What was skipped.
    notes: list[str]
    broken: list[BrokenDocument]

    def add(self, file: str, documents: list[ApiObject | BrokenDocument]) -> None:
        """Add the documents of a file."""
        for document in documents:
            if isinstance(document, BrokenDocument):
                self.broken.append(document)
            else:
                self.objects.append((file, document))


def read_path(path: str, may_be_empty: bool = False) -> PathContent:
    """Return the objects in a file or below a directory.

    Raises ``ClusterFileError``, also if there is no object. ``may_be_empty`` allows that, but not for a file with other
    content, which can be the error of a command.
    """
    is_directory = os.path.isdir(path)
    content = PathContent([], [], [], [])
    skipped = []
    for file in _entries(path) if is_directory else [path]:
        in_file = []
        if os.path.basename(file) in KUSTOMIZATIONS:
            content.kustomizations.append(file)
            continue
        if not is_directory or _can_be_manifest(file):
            in_file = _objects_in(file, is_directory, content.notes)
        if not in_file and is_directory:
            skipped.append(os.path.relpath(file, path))
        content.add(file, in_file)
    if not content.objects and not content.broken:
        if content.kustomizations or not may_be_empty:
            raise no_manifest(path)
        content.notes.append(f"{path} has no manifest, so it counts as empty")
    content.notes.extend(f"Skipped in {path}, because they are hidden or no manifests: "
                         f"{first_names(skipped[start:start + 10])}" for start in range(0, len(skipped), 10))
    return content


def no_manifest(path: str) -> ClusterFileError:
    """Return the error about a path without objects, for the caller to raise."""
    return ClusterFileError(f"{path} has no manifest. A manifest is YAML or JSON with apiVersion, kind and metadata. "
                            "For a chart or a kustomization, give the output of helm template or kustomize build. If "
                            "this is such an output, the command has probably failed")


def read_documents(file: str) -> list[Any]:
    """Return the documents in a file, whatever they are. Raises ``ClusterFileError``."""
    return _parse(file, _read(file))


def _entries(directory: str) -> Iterator[str]:
    """Yield all files below a directory, and the directories that are not entered: hidden ones and links."""
    try:
        names = sorted(os.listdir(directory))
    except OSError as error:
        raise ClusterFileError(f"{directory} cannot be read: {error.strerror}") from None
    for name in names:
        path = os.path.join(directory, name)
        if os.path.isdir(path) and not os.path.islink(path) and not name.startswith("."):
            yield from _entries(path)
        else:
            yield path


def _can_be_manifest(file: str) -> bool:
    name = os.path.basename(file)
    return name.lower().endswith(_SUFFIXES) and not name.startswith(".") and not is_special(file)


def _read(file: str) -> bytes:
    try:
        return to_utf8(read_bytes(decrypted_path(file)))
    except InputError as error:
        raise ClusterFileError(f"{file} {error}") from None


def _objects_in(file: str, may_be_other: bool, notes: list[str]) -> list[ApiObject | BrokenDocument]:
    """Return the objects in a file. ``may_be_other``: it need not be valid unless it mentions a kind."""
    data = _read(file)
    if may_be_other and not _has_kind(data) and b"apiVersion" not in data:
        return []
    documents = _parse(file, data)
    if not any(map(_resembles_object, documents)):
        if documents and not may_be_other:
            raise no_manifest(file)
        return []
    objects: list[ApiObject | BrokenDocument] = []
    for number, document in enumerate(documents, 1):
        if _resembles_object(document) or (isinstance(document, dict) and _OBJECT_KEYS & document.keys()):
            objects += _flatten(document, f"{file}: document {number}")
        else:
            notes.append(f"Skipped document {number} of {file}, because it is no Kubernetes object")
    return objects


def _parse(file: str, data: bytes) -> list[Any]:
    if is_json(data):
        # YAML can begin like JSON, and its parser also tells the place of a mistake in JSON.
        with suppress(ClusterFileError):
            return parse_json(file, data, trusted=True)
    try:
        return _yaml_documents(data)
    except MemoryError:
        raise ClusterFileError(f"{file} {NO_MEMORY}") from None
    except (yaml.YAMLError, ValueError, TypeError, RecursionError) as error:
        problem = _without_content(error)
    if template := _template(data):
        line = data.count(b"\n", 0, template.end()) + 1
        raise ClusterFileError(f"{file} is not valid YAML: {problem}. Line {line} looks like a template. "
                               f"{RENDER_ADVICE}")
    raise ClusterFileError(f"{file} is not valid YAML or JSON: {problem}")


def _yaml_documents(data: bytes) -> list[Any]:
    """Return the documents in YAML. Those that the base and the head share are parsed once, so do not modify them."""
    texts = _split_documents(data)
    # The limit for aliases is one for the whole file, and so are the line numbers in errors.
    if not any(_has_anchor(text) and _has_alias(text) for text in texts):
        with suppress(yaml.YAMLError):
            return [document for text in texts for document in _parse_text(text)]
    return parse_yaml(data, last_key_wins=True)


@lru_cache(maxsize=50_000)
def _parse_text(text: bytes) -> list[Any]:
    return parse_yaml(text, last_key_wins=True)


def _without_content(error: Exception) -> str:
    """Return a parser's problem. A password without quotes can be the alias, tag or key that it names."""
    if not isinstance(error, yaml.MarkedYAMLError):
        return "it has characters or values that YAML does not allow"
    problem = yaml_problem(error)
    return problem if "did not find expected" in problem else _quoted.sub("***", problem)


def _resembles_object(document: Any) -> bool:
    """Return whether a document is meant as an object. A Chart.yaml or values.yaml can have one of the keys, too."""
    if isinstance(document, list):
        return any(map(_resembles_object, document))
    return isinstance(document, dict) and len((_OBJECT_KEYS | {"items"}) & document.keys()) > 1


def _flatten(document: Any, place: str) -> Iterator[ApiObject | BrokenDocument]:
    """Yield an object, or the objects in a List or an array."""
    if isinstance(document, list):
        for index, item in enumerate(document, 1):
            yield from _flatten(item, f"{place}, item {index}")
        return
    if not isinstance(document, dict):
        yield BrokenDocument(document, f"{place} is no Kubernetes object")
        return
    kind = document.get("kind")
    if isinstance(kind, str) and kind.endswith("List") and ("items" in document or kind == "List"):
        if not isinstance(document.get("items") or [], list):
            raise ClusterFileError(f"{place}: items: is not a list")
        yield from _flatten(typed_items(document, document.get("items") or []), place)
        return
    for field in ("kind", "apiVersion"):
        if not document.get(field) or not isinstance(document[field], str):
            yield BrokenDocument(document, f"{place}: {field}: is missing, or is not a string")
            return
    yield document
