# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The fixture ``lab``."""

from __future__ import annotations

import os
import signal
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest
from lab.cluster import Lab


def pytest_itemcollected(item: pytest.Item) -> None:
    """Set a time limit that includes the installation of packages and the start of a lab."""
    if not item.get_closest_marker("timeout"):
        item.add_marker(pytest.mark.timeout(900))


@pytest.fixture(scope="module")
def lab(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    """A new lab for each test file. A test undoes what would disturb the other tests of its file."""
    if os.geteuid():
        pytest.fail("The lab creates namespaces, which requires root.", pytrace=False)
    if not Path("/proc/sys/net/bridge").exists():
        pytest.fail("The lab needs the kernel module br_netfilter. Run: modprobe br_netfilter", pytrace=False)
    with ExitStack() as cleanup:
        # pytest removes fixtures after Ctrl-C, but not after SIGTERM.
        cleanup.callback(signal.signal, signal.SIGTERM, signal.signal(signal.SIGTERM, signal.default_int_handler))
        yield Lab(tmp_path_factory.mktemp("lab"), cleanup)
