# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads a cluster file on the controller. Unlike ``module_utils/cluster/file.py``, it can read YAML."""

from __future__ import annotations

import gc
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import yaml

from ....module_utils.cluster.file import EXPORT_ADVICE, ClusterFileError, decompress, list_items, parse_json, read_file
from ....module_utils.cluster.transcript import is_json
from ....module_utils.files.content import NO_MEMORY
from ..runtime.vault import decrypted_path
from .yaml_documents import parse_yaml, yaml_problem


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
        raise ClusterFileError(f"cluster: {path} is not valid YAML: {yaml_problem(error)}. {EXPORT_ADVICE}") from None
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
