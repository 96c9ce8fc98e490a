# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the state of another node from saved files; see ``netfilter/kernel/saved_files.py``."""

from __future__ import annotations

import os
from collections.abc import Mapping
from functools import partial

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import BackendError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.backend import IptablesTools
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.saved_files import (
    find_saved,
    saved_nft_tables,
    saved_sets,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import CurrentSet
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState


class SavedState(NodeState):
    """The rules and sets in the files of one node. Nothing is read from this machine."""

    def __init__(self, path: str) -> None:
        """``path``: that of the files without suffix. They have the name of the node."""
        super().__init__()
        self._path = path
        self.facts["hostname"] = os.path.basename(path)

    def all_tables(self) -> list[str]:
        """Return family and name of all nftables tables; none without their file."""
        try:
            return list(self._listings())
        except BackendError:
            return []

    def _listings(self) -> dict[str, str]:
        return self._once("listings", partial(saved_nft_tables, self._path))

    def _find_tools(self, family: str) -> IptablesTools:
        return find_saved(family, self._path)

    def _read_sets(self) -> Mapping[str, CurrentSet]:
        return saved_sets(self._path)

    def _list_table(self, family: str, name: str) -> str | None:
        return self._listings().get(f"{family} {name}")
