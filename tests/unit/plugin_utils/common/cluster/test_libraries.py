# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A missing Python package on the controller is an error that says how to install it."""

from __future__ import annotations

import sys

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.overlaps import read_ranges
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.selection import select


def test_a_missing_netaddr_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "netaddr", None)
    with pytest.raises(ClusterFileError, match="netaddr is missing on the controller.* pip install netaddr"):
        list(read_ranges([{"kind": "IPPool", "spec": {"cidr": "10.244.0.0/16"}}]))


def test_a_missing_jmespath_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "jmespath", None)
    with pytest.raises(ClusterFileError, match="jmespath is missing on the controller.* pip install jmespath"):
        select([], {"Service": "true"})
