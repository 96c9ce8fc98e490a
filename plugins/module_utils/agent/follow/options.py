# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The options of ``nodenet.pyz follow``, which the role ``follow`` writes to the state directory."""

from __future__ import annotations

import math
from collections.abc import Collection, Mapping
from typing import Any, NamedTuple

from ...cluster.api_client import ApiAccess, is_url, without_credentials
from ...messages import short_repr
from ...state_dir import FOLLOW, StateDir
from ...stored.format import StateError
from .conntrack_settings import AUTO, MAX_SECONDS, TIMEOUTS, ConntrackOptions

CONFIGURATION = (FOLLOW, "configuration.json")


class FollowOptions(NamedTuple):
    """How to follow the cluster."""

    access: ApiAccess
    #: Seconds between two updates of the rules. Two can follow each other without a pause.
    min_sync_period: float
    #: Seconds between two comparisons with the kernel.
    sync_period: float
    #: A new list that lacks more of the known Services is held back.
    max_service_loss_percent: float
    #: Seconds after which such a list is applied, if further lists confirm the loss.
    loss_confirmation_period: float
    #: Addresses such as ``0.0.0.0:10256``. Empty: do not serve.
    healthz_bind_address: str
    metrics_bind_address: str
    #: Seconds or ``AUTO``, by the keys of ``TIMEOUTS``.
    conntrack_timeouts: Mapping[str, int | str]
    conntrack: ConntrackOptions


def read_options(state_dir: StateDir) -> FollowOptions:
    """Read the configuration. Raises ``StateError`` if it is missing or invalid."""
    path = state_dir.file(*CONFIGURATION)
    found = state_dir.read_json(*CONFIGURATION)
    if found is None:
        raise StateError(f"{path} does not exist. Install it with the role metal.nodenet.follow")
    return parse_options(found, path)


def parse_options(found: Mapping[str, Any], path: str) -> FollowOptions:
    """Convert the content of a configuration. ``path`` names it in messages. Raises ``StateError``."""
    fields = _Fields(path, found)
    servers = found.get("servers")
    if not isinstance(servers, list) or not servers:
        raise StateError(f"{path}: servers: {_shown(servers)} is not a list of URLs")
    for server in servers:
        if not is_url(str(server), ("https",)):
            raise StateError(f"{path}: servers: {_shown(server)} is not a URL that starts with https://")
    return FollowOptions(
        ApiAccess(tuple(servers), fields.text("ca_file"), fields.text("token_file"), fields.text("certificate_file"),
                  fields.text("key_file"), fields.text("server_name")),
        fields.number("min_sync_period", 1), fields.number("sync_period", 30),
        fields.number("max_service_loss_percent", 50), fields.number("loss_confirmation_period", 60),
        fields.text("healthz_bind_address"), fields.text("metrics_bind_address"), fields.timeouts("conntrack_timeouts"),
        fields.conntrack("conntrack"))


def split_address(address: str) -> tuple[str, int]:
    """Return host and port of a bind address. The host is empty for all addresses. Raises ``ValueError``."""
    host, _colon, port = address.rpartition(":")
    if not port.isdecimal() or int(port) > 65535:
        raise ValueError(f"{short_repr(address)} is not an address with a port, such as 0.0.0.0:10256")
    # kube-proxy, too, serves both families for each of these.
    return "" if host in ("0.0.0.0", "[::]") else host.strip("[]"), int(port)


def _shown(server: object) -> str:
    return short_repr(without_credentials(str(server)))


class _Fields(NamedTuple):
    path: str
    values: Mapping[str, Any]

    def text(self, name: str) -> str:
        value = self.values.get(name) or ""
        if not isinstance(value, str):
            raise StateError(f"{self.path}: {name}: {short_repr(value)} is not a string")
        return value

    def number(self, name: str, default: float) -> float:
        value = self.values.get(name, default)
        if isinstance(value, bool) or not isinstance(value, (int, float)) or not 0 <= value < math.inf:
            raise StateError(f"{self.path}: {name}: {short_repr(value)} is not a positive number")
        return float(value)

    def _mapping(self, name: str, keys: Collection[str]) -> dict[str, Any]:
        values = self.values.get(name, {})
        if not isinstance(values, dict) or not values.keys() <= {*keys}:
            raise StateError(f"{self.path}: {name}: {short_repr(values)} may only have the keys {', '.join(keys)}")
        return values

    def timeouts(self, name: str) -> dict[str, int | str]:
        values = self._mapping(name, TIMEOUTS)
        for key, value in values.items():
            if value != AUTO and (not str(value).isdecimal() or int(value) > MAX_SECONDS):
                raise StateError(f"{self.path}: {name}.{key}: {short_repr(value)} is not a number of seconds from 0 "
                                 f"to {MAX_SECONDS}, or {AUTO}")
        return {key: value if value == AUTO else int(value) for key, value in values.items()}

    def conntrack(self, name: str) -> ConntrackOptions:
        values = dict(self._mapping(name, ConntrackOptions._fields))
        for key, value in values.items():
            if key not in ("max_per_core", "min"):
                if not isinstance(value, bool):
                    raise StateError(f"{self.path}: {name}.{key}: {short_repr(value)} is neither true nor false")
            elif str(value).isdecimal() and int(value) < 2 ** 31:
                values[key] = int(value)
            else:
                raise StateError(f"{self.path}: {name}.{key}: {short_repr(value)} is not a number from 0 to "
                                 f"{2 ** 31 - 1}")
        return ConntrackOptions(**values)
