# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The options of ``nodenet.pyz follow``, which the role ``follow`` writes to the state directory."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple
from urllib.parse import urlsplit

from ansible_collections.metal.nodenet.plugins.module_utils.cluster.api_client import ApiAccess
from ansible_collections.metal.nodenet.plugins.module_utils.messages import short_repr
from ansible_collections.metal.nodenet.plugins.module_utils.state_dir import FOLLOW, StateDir
from ansible_collections.metal.nodenet.plugins.module_utils.stored.format import StateError

CONFIGURATION = (FOLLOW, "configuration.json")


class FollowOptions(NamedTuple):
    """How to follow the cluster."""

    access: ApiAccess
    #: Seconds between two updates of the rules. Two can follow each other without a pause.
    min_sync_period: float
    #: Seconds between two comparisons with the kernel.
    sync_period: float
    #: A new list that lacks more of the known Services is not applied.
    max_service_loss_percent: float
    #: Addresses such as ``0.0.0.0:10256``. Empty: do not serve.
    healthz_bind_address: str
    metrics_bind_address: str


def read_options(state_dir: StateDir) -> FollowOptions:
    """Read the configuration. Raises ``StateError`` if it is missing or invalid."""
    path = state_dir.file(*CONFIGURATION)
    found = state_dir.read_json(*CONFIGURATION)
    if found is None:
        raise StateError(f"{path} does not exist. Install it with the role metal.nodenet.follow")
    fields = _Fields(path, found)
    servers = found.get("servers")
    if not isinstance(servers, list) or not servers:
        raise StateError(f"{path}: servers: {short_repr(servers)} is not a list of URLs")
    for server in servers:
        parts = urlsplit(server) if isinstance(server, str) else None
        if parts is None or parts.scheme != "https" or not parts.hostname:
            raise StateError(f"{path}: servers: {short_repr(server)} is not a URL that starts with https://")
    return FollowOptions(
        ApiAccess(tuple(servers), fields.text("ca_file"), fields.text("token_file"), fields.text("certificate_file"),
                  fields.text("key_file"), fields.text("server_name")),
        fields.number("min_sync_period", 1), fields.number("sync_period", 30),
        fields.number("max_service_loss_percent", 50), fields.text("healthz_bind_address"),
        fields.text("metrics_bind_address"))


class _Fields(NamedTuple):
    path: str
    values: Mapping[str, Any]

    def text(self, name: str) -> str:
        value = self.values.get(name) or ""
        if not isinstance(value, str):
            raise StateError(f"{self.path}: {name}: {short_repr(value)} is not a text")
        return value

    def number(self, name: str, default: float) -> float:
        value = self.values.get(name, default)
        if isinstance(value, bool) or not isinstance(value, (int, float)) or value < 0:
            raise StateError(f"{self.path}: {name}: {short_repr(value)} is not a positive number")
        return float(value)
