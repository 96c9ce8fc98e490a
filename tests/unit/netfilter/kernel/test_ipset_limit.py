# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A time limit of ``ipset`` reaches the caller as such. No further command must wait for the same cause."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import ToolTimeoutError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel import tool_limit
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.ipset import Ipset


@pytest.mark.parametrize("command", [Ipset.read_all, lambda ipset: ipset.restore("flush a\n")], ids=["save", "restore"])
def test_a_command_that_hangs_is_a_timeout(tmp_path, monkeypatch, command):
    monkeypatch.setattr(tool_limit, "_LOOK_SECONDS", 0.05)
    monkeypatch.setattr(tool_limit, "_IDLE_SECONDS", 0.3)
    tool = tmp_path / "ipset"
    tool.write_text('#!/bin/sh\n[ "$1" = list ] || exec sleep 100\n')
    tool.chmod(0o755)
    with pytest.raises(ToolTimeoutError):
        command(Ipset(str(tool)))
