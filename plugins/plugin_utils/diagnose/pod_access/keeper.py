# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps the pods of a play in the background process, with one login to the cluster for all hosts."""

from __future__ import annotations

import logging
import threading
from collections.abc import Mapping
from contextlib import ExitStack
from typing import Any

from ....module_utils.cluster.file import ClusterFileError
from ...common.cluster.transport import connected
from .model import PodError, Refusal, Settings
from .pods import Pods


class Keeper:
    """``api``: the option of ``cluster_snapshot``."""

    def __init__(self, api: Mapping[str, Any], settings: Settings) -> None:
        self._api, self._settings = api, settings
        self._lock, self._cleanup = threading.Lock(), ExitStack()
        self._pods: Pods | PodError | None = None

    def ask(self, namespace: str, method: str, *arguments: Any) -> Any:
        """Return the result of a method of ``Pods``, or its :class:`PodError`."""
        if namespace != self._settings.namespace:
            return PodError(f"nodenet_pod_namespace: {namespace} differs from {self._settings.namespace} of another "
                            "host. Use one namespace for all hosts")
        with self._lock:
            pods = self._pods = self._pods or self._log_in()
        if isinstance(pods, PodError):
            return pods
        try:
            return getattr(pods, method)(*arguments)
        except PodError as error:
            return error

    def close(self) -> list[str]:
        """Delete the pods, and return the warnings of the play."""
        with self._lock, self._cleanup:
            pods, self._pods = self._pods, PodError("the play has ended")
            warnings = pods.delete() if isinstance(pods, Pods) else []
        # Ansible may be gone.
        for warning in warnings:
            logging.warning("%s", warning)
        return warnings

    def _log_in(self) -> Pods | Refusal:
        try:
            return Pods(self._cleanup.enter_context(connected(self._api)), self._settings)
        except ClusterFileError as error:
            return Refusal(str(error))
