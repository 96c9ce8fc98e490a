# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the section ``conntrack`` of kube-proxy's configuration."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any

from .kept_fields import PROXY_CONFIG_KEY
from .reduce import is_proxy_config

#: kube-proxy's defaults. It leaves the other timeouts as they are.
DEFAULTS = {"maxPerCore": 32768, "min": 131072, "tcpEstablishedTimeout": "24h", "tcpCloseWaitTimeout": "1h"}
_UNITS = {"h": 3600, "m": 60, "s": 1, "ms": 0.001}
_duration_parts = re.compile(r"(\d{1,12}(?:\.\d+)?)(h|ms|m|s)").findall


def field_of(section: Any, name: str) -> Any:
    """Return a field of a configuration, or None. Older versions of kube-proxy capitalise the names."""
    if not isinstance(section, Mapping):
        return None
    return next((value for key, value in section.items() if key.lower() == name.lower()), None)


def stored_configuration(objects: Iterable[Any]) -> Any:
    """Return kube-proxy's configuration among the objects of a cluster file; None if there is none."""
    for item in filter(is_proxy_config, objects):
        with suppress(ValueError, TypeError):
            return json.loads(field_of(item.get("data"), PROXY_CONFIG_KEY))
    return None


def conntrack_section(configuration: Any) -> Any:
    """Return the section of a configuration; None if there is none."""
    return field_of(configuration, "conntrack") or field_of(field_of(configuration, "linux"), "conntrack")


def setting_of(section: Any, name: str) -> Any:
    """Return a field of the section, or else kube-proxy's default; None if that has none."""
    value = field_of(section, name)
    return DEFAULTS.get(name) if value is None else value


def seconds_of(section: Any, name: str) -> int:
    """Return a timeout of the section. With 0, kube-proxy leaves the sysctl as it is."""
    return int(sum(float(number) * _UNITS[unit] for number, unit in _duration_parts(str(setting_of(section, name)))))
