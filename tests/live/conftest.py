# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The time limit of live tests."""

from __future__ import annotations

import pytest


def pytest_itemcollected(item: pytest.Item) -> None:
    """Set a time limit that includes the installation of packages and hundreds of changes of a cluster."""
    if not item.get_closest_marker("timeout"):
        item.add_marker(pytest.mark.timeout(1200))
