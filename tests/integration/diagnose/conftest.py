# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Settings for the tests of audits and traces."""

from __future__ import annotations

import pytest


@pytest.fixture(autouse=True)
def _cheap_modules(modules_without_forks: None) -> None:
    """Give that fixture to each test."""
