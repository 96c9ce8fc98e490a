# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lets tasks and callback plugins use the pods that ``keeper.py`` keeps."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from ...common.run_store import run_folder
from ...common.terminal import show_warning
from ..background.client import BackgroundError, Remote
from .keeper import Keeper
from .model import PodError, Settings

#: The methods of ``Pods``.
START, RUN = "start", "run"
#: Seconds to wait for the deletion of the pods, and for any other answer after their deadline.
_PATIENCE = 300
_LEFT = "Pods that it has not deleted end at their deadline"


def ask(api: Callable[[], Mapping[str, Any]], settings: Settings, method: str, *arguments: Any) -> Any:
    """Return the result of a method of ``Pods``. Raises :class:`PodError`."""
    try:
        _keeper().create(Keeper, lambda: (api(), settings))
        return _keeper().call(settings.deadline + _PATIENCE, "ask", settings.namespace, method, *arguments)
    except BackgroundError as error:
        raise PodError(f"{error}. {_LEFT}") from None


def delete_pods() -> None:
    """Delete the pods of the play, if it has any."""
    if not _keeper().exists():
        return
    try:
        warnings = _keeper().close(_PATIENCE)
    except BackgroundError as error:
        warnings = [f"{error}. {_LEFT}"]
    for warning in warnings:
        show_warning(f"nodenet_access: {warning}")


def _keeper() -> Remote:
    return Remote(run_folder(), "nodenet-pods")
