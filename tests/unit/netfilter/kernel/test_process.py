# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of running tools."""

from __future__ import annotations

import os

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.process import run_tool


def test_tools_run_with_a_python_that_has_no_memory_files(monkeypatch):
    monkeypatch.delattr(os, "memfd_create", raising=False)
    assert run_tool(["cat"], "rules\n").stdout == "rules\n"
