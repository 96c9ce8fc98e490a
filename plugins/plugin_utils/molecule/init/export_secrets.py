# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps ``molecule_init`` from preparing a repository whose export would put the environment of Pods into git."""

from __future__ import annotations

import json
import os
import shlex
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.cluster.kinds import EXPORT_COMMAND
from ....module_utils.cluster.lenient import mappings_among, value_at
from ....module_utils.messages import first_names
from ...common.cluster.sources import find_files, load_cluster
from ...common.runtime.vault import is_encrypted
from ..export import name_of


def secrets_problem(top: Path, exports: Iterable[str]) -> str:
    """Return the message for the first export that is not encrypted and has such values; empty if none has."""
    for export in (name for name in exports if (top / name).exists()):
        owners = {path: names for path in find_files([str(top / export)]) if (names := _with_environment(path))}
        if owners:
            path, names = next(iter(owners.items()))
            source = os.path.relpath(path, top)
            target = source if source.endswith((".json", ".yml", ".yaml")) else "cluster.json"
            variables = {"nodenet_cluster_file": source, "nodenet_export_file": target}
            # Ansible splits KEY=VALUE at spaces.
            words = [json.dumps(variables)] if " " in source else [f"{name}={text}" for name, text in variables.items()]
            command = " ".join([EXPORT_COMMAND, *(f"-e {shlex.quote(word)}" for word in words)])
            return (f"{source} has the values of environment variables of {first_names(names)}, and is not encrypted. "
                    f"Nothing was added. Reduce it before you commit it: {command}")
    return ""


def _with_environment(path: str) -> list[str]:
    # The scenario reports a file that it cannot read.
    with suppress(ClusterFileError):
        if not is_encrypted(path):
            return [name_of(item) for item in mappings_among(load_cluster([path], warn=lambda _text: None))
                    if any(_values_in(item.get("spec")))]
    return []


def _values_in(spec: Any) -> Iterator[Any]:
    """Yield the values in the spec of a Pod, or of an object with a template for Pods."""
    for key in ("containers", "initContainers", "ephemeralContainers"):
        for container in mappings_among(value_at(spec, key)):
            yield from (variable.get("value") for variable in mappings_among(container.get("env")))
    for key in ("template", "jobTemplate"):
        if inner := value_at(spec, key, "spec"):
            yield from _values_in(inner)
