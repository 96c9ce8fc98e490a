# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Settings for the tests of the modules that write rules."""

from __future__ import annotations

import pytest


@pytest.fixture(autouse=True)
def _modules_without_forks(request: pytest.FixtureRequest) -> None:
    """The tests in ``execution`` are about the processes of modules."""
    if request.path.parent.name != "execution":
        request.getfixturevalue("modules_without_forks")
