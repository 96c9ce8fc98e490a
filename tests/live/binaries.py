# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the real programs: in the directory ``NODENET_BINARIES``, or else in packages of conda-forge.

That directory has one subdirectory per version, such as ``1.37.3/kube-proxy`` and ``3.32.1/calico-felix``. etcd is in
the subdirectory of the Kubernetes version. The file names matter, because the modules recognise programs by them.
"""

from __future__ import annotations

import fcntl
import functools
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

#: The version of the API server and its tools, and the default version of kube-proxy.
KUBERNETES = os.environ.get("NODENET_KUBERNETES") or "1.34.3"
FELIX = "calico-felix"
#: ``{}`` is the version of the program.
_PACKAGES = {
    "actionlint": "actionlint=={}",
    "etcd": "etcd==3.4.16",
    "helm": "kubernetes-helm=={}",
    "kube-apiserver": "kubernetes-server=={}",
    "kube-controller-manager": "kubernetes-server=={}",
    "kube-proxy": "kubernetes-node=={}",
    "kube-scheduler": "kubernetes-server=={}",
    "kubeadm": "kubernetes-node=={}",
    "kubectl": "kubernetes-client=={}",
    "kubelet": "kubernetes-node=={}",
    "python3": "python=={}",
}
#: All checkouts share the installed packages.
_CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "metal.nodenet"


def binary(name: str, version: str = KUBERNETES) -> Path:
    """Return the path of a program, and install it if necessary. Fails the test if that is impossible."""
    if not re.match(r"\d+\.\d+\.\d+", version):
        pytest.fail(f"{name} {version}: give a complete version, such as 1.34.3.", pytrace=False)
    if given := given_binaries(name).get(version):
        return given
    package = _PACKAGES[name].format(version)
    prefix = _CACHE / package.replace("==", "-")
    if error := _install(package, prefix):
        pytest.fail(f"The package {package} of conda-forge cannot be installed: {error}\n"
                    f"To use an existing program, set NODENET_BINARIES to a directory with {version}/{name}.",
                    pytrace=False)
    return prefix / "bin" / name


def given_binaries(name: str) -> dict[str, Path]:
    """Return the programs with this name in ``NODENET_BINARIES``, by version."""
    folder = os.environ.get("NODENET_BINARIES")
    if not folder:
        return {}
    if not Path(folder).is_dir():
        raise NotADirectoryError(f"NODENET_BINARIES: {folder} is not a directory")
    return {path.parent.name: path for path in sorted(Path(folder).resolve().glob(f"*/{name}"))}


@functools.cache
def _install(package: str, prefix: Path) -> str | None:
    """Install a package unless it is installed. Return the error, so that all tests together try it only once."""
    complete = prefix / ".complete"
    _CACHE.mkdir(parents=True, exist_ok=True)
    with open(_CACHE / "lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if complete.exists():
            return None
        if not shutil.which("micromamba"):
            return "micromamba is not in PATH. Install micromamba, then run the tests again."
        shutil.rmtree(prefix, ignore_errors=True)
        done = subprocess.run(["micromamba", "create", "--yes", "--quiet", "--prefix", str(prefix),
                               "--override-channels", "--channel", "conda-forge", package],
                              capture_output=True, text=True, check=False)
        if done.returncode:
            return f"micromamba ended with code {done.returncode}:\n{done.stdout}{done.stderr}"
        complete.touch()
        return None
