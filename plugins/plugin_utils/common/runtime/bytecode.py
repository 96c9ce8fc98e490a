# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Imports the collection's own files with cached bytecode. Ansible's loader compiles each file in each run."""

from __future__ import annotations

import gc
import os
import sys
from collections.abc import Sequence
from importlib.machinery import ModuleSpec, SourceFileLoader
from importlib.util import spec_from_file_location
from types import CodeType, ModuleType

from ansible.utils.collection_loader import AnsibleCollectionConfig

from ..code_cache import cached_code

_PLUGINS = __name__.partition("plugin_utils.")[0]


def cache_bytecode() -> None:
    """Put our finder right before that of Ansible. Without that one, Python's own cache works."""
    if (of_ansible := AnsibleCollectionConfig.collection_finder) in sys.meta_path:
        sys.meta_path.insert(sys.meta_path.index(of_ansible), BytecodeFinder())


class BytecodeFinder:
    """For ``sys.meta_path``. It leaves other collections and directories without code to Ansible."""

    def find_spec(self, name: str, path: Sequence[str] | None, _target: object = None) -> ModuleSpec | None:
        """Return None unless the module is a file in ``plugins``."""
        if path and name.startswith(_PLUGINS):
            base = os.path.join(path[0], name.rpartition(".")[2])
            for file in (f"{base}.py", f"{base}/__init__.py"):
                if os.path.isfile(file):
                    return spec_from_file_location(name, file, loader=_CachingLoader(name, file))
        return None


class _CachingLoader(SourceFileLoader):
    def exec_module(self, module: ModuleType) -> None:
        """What imports create stays. Searching it for garbage would slow them, each later fork, and the exit."""
        is_outermost = gc.isenabled()
        gc.disable()
        try:
            super().exec_module(module)
        finally:
            if is_outermost:
                gc.freeze()
                gc.enable()

    def get_code(self, fullname: str) -> CodeType:
        source = self.get_data(self.path)
        return cached_code(fullname.removeprefix(_PLUGINS), self.path, source,
                           lambda: self.source_to_code(source, self.path))
