# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The fixtures ``lab`` (three nodes without kubelets), ``cluster`` (two nodes with kubelets and pods), and ``site``
(the manual's inventory for nodes without kube-proxy, on nodes with systemd).

Test files share one lab, so a test undoes what would disturb others. A file that cannot do that has the marker
``spoils_lab``: it runs after the others, and the next file gets a new lab. So does the file after a failed test.
"""

from __future__ import annotations

import os
import shutil
import signal
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest
from lab.cluster import Lab
from lab.kubelets.cgroups import has_version_1
from lab.kubelets.cluster import Cluster
from lab.readme_site import ReadmeSite


def pytest_configure(config: pytest.Config) -> None:
    """Register the marker."""
    config.addinivalue_line("markers", "spoils_lab: no other file can use the lab after this one")


def pytest_itemcollected(item: pytest.Item) -> None:
    """Set a time limit that includes the installation of packages and the start of a lab."""
    if not item.get_closest_marker("timeout"):
        item.add_marker(pytest.mark.timeout(900))


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Order the tests so that they need few starts of the lab."""
    def uses_cluster(item: pytest.Item) -> bool:
        return item.path.parent == Path(__file__).parent and "cluster" in getattr(item, "fixturenames", ())

    items.sort(key=lambda item: (uses_cluster(item), bool(item.get_closest_marker("spoils_lab"))))


class SharedLab:
    """Starts a lab when one is needed, and keeps it until :meth:`stop`."""

    def __init__(self, folders: pytest.TempPathFactory) -> None:
        self._folders = folders
        self._cleanup = ExitStack()
        self._lab: Lab | None = None

    def get(self) -> Lab:
        """Return the running lab, or a new one."""
        if self._lab is None:
            with ExitStack() as cleanup:
                self._lab = Lab(self._folders.mktemp("lab"), cleanup)
                self._cleanup = cleanup.pop_all()
        return self._lab

    def stop(self) -> None:
        """Remove the lab if it runs."""
        self._lab = None
        self._cleanup.close()


@pytest.fixture(scope="session")
def shared_lab(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SharedLab]:
    """Check what both fixtures need, and let SIGTERM remove them. pytest does that only after Ctrl-C."""
    if os.geteuid():
        pytest.fail("The lab creates namespaces, which requires root.", pytrace=False)
    if not Path("/proc/sys/net/bridge").exists():
        pytest.fail("The lab needs the kernel module br_netfilter. Run: modprobe br_netfilter", pytrace=False)
    with ExitStack() as cleanup:
        cleanup.callback(signal.signal, signal.SIGTERM, signal.signal(signal.SIGTERM, signal.default_int_handler))
        shared = SharedLab(tmp_path_factory)
        cleanup.callback(shared.stop)
        yield shared


@pytest.fixture(scope="module")
def lab(shared_lab: SharedLab, request: pytest.FixtureRequest) -> Iterator[Lab]:
    """A healthy lab, without the reports of other test files."""
    failures = request.session.testsfailed
    running = shared_lab.get()
    shutil.rmtree(running.home / ".nodenet", ignore_errors=True)
    yield running
    if request.node.get_closest_marker("spoils_lab") or request.session.testsfailed > failures:
        shared_lab.stop()


@pytest.fixture(scope="module")
def cluster(shared_lab: SharedLab, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """A new cluster with kubelets for each test file. It fails if it leaves anything on the real machine."""
    if not has_version_1():
        pytest.skip("The cluster with kubelets needs cgroup v1, but this machine has cgroup v2.")
    # An idle lab would compete for the processors.
    shared_lab.stop()
    with ExitStack() as cleanup:
        yield Cluster(tmp_path_factory.mktemp("cluster"), cleanup)


@pytest.fixture(scope="module")
def running_site(shared_lab: SharedLab, tmp_path_factory: pytest.TempPathFactory) -> Iterator[ReadmeSite]:
    """One control plane for each test file."""
    shared_lab.stop()
    with ExitStack() as cleanup:
        yield ReadmeSite(tmp_path_factory.mktemp("site"), cleanup)


@pytest.fixture
def site(running_site: ReadmeSite) -> Iterator[ReadmeSite]:
    """New nodes without rules, the first objects, and the manual's three files."""
    with ExitStack() as cleanup:
        running_site.begin(cleanup)
        yield running_site
