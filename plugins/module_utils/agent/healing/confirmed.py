# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the configurations that the node agent restores. A damaged file stops only what needs that file."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager

from ...netfilter.errors import NetfilterError
from ...netfilter.nftables.own_table import INGRESS_MODULE
from ...state_dir import APPLIED, PENDING, StateDir
from ...stored.format import NewerFormatError
from .. import last_applied
from ..commit_confirm import guard
from ..last_applied import MODULE_ORDER, Configuration


class Failures:
    """Logs the errors after which a command goes on. True if there was one."""

    def __init__(self, log: Callable[[str], None]) -> None:
        self._log, self._count = log, 0

    def __bool__(self) -> bool:
        return self._count > 0

    def of_module(self, module: str, error: NetfilterError) -> None:
        """Note that a module is left out."""
        self._add(f"{module}: NOT restored", error)

    @contextmanager
    def logged(self, label: str = "FAILED") -> Iterator[None]:
        """End only this block after an error."""
        try:
            yield
        except NetfilterError as error:
            self._add(label, error)

    def _add(self, label: str, error: NetfilterError) -> None:
        # Such a file is intact, and this release does not know what else it must leave alone.
        if isinstance(error, NewerFormatError):
            raise error
        self._count += 1
        self._log(f"{label}: {error}")


def confirmed_configurations(state_dir: StateDir, failures: Failures,
                             modules: Collection[str] = MODULE_ORDER) -> list[Configuration]:
    """Return the last-applied configurations as they will be once a confirmation or a rollback is recorded.

    An opened filter has none.
    """
    undone: dict[str, Configuration] = {}
    if guard.is_rolling_back(state_dir):
        from ..commit_confirm.rollback import undone_configurations

        with failures.logged():
            undone = undone_configurations(state_dir)

    def read(module: str) -> Configuration | None:
        if module not in modules or (module == INGRESS_MODULE and guard.keeps_filter_open(state_dir)):
            return None
        is_pending = state_dir.exists(*guard.CONFIRMED) and state_dir.exists(PENDING, module + ".json")
        return undone.get(module) or last_applied.read(state_dir, PENDING if is_pending else APPLIED, module)

    return last_applied.read_each(read, failures.of_module)
