# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The home directory on ctl: Ansible, the collection from its archive, kubectl, an SSH key and the inventory."""

from __future__ import annotations

import json
import shutil
import sys
import sysconfig
from importlib.metadata import distribution
from pathlib import Path
from typing import Any

from lab import readme
from lab.machine import SHARED, SYSTEM_PATH, Machine
from live.binaries import binary
from support.harness.playbooks import PlaybookRun

HOME = SHARED / "home"


def set_up_controller(ctl: Machine) -> Path:
    """Fill the home directory. Return the path under which the tests see it."""
    home = ctl.folder / HOME.name
    (home / ".ssh").mkdir(parents=True)
    ctl.environment.update(HOME=str(HOME), PATH=f"{HOME}/venv/bin:{SYSTEM_PATH}")
    # ssh ignores the variable HOME.
    ctl.exec("sed", "-i", f"/^root:/s|:/root:|:{HOME}:|", "/etc/passwd")
    ctl.exec("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", ".ssh/id_ed25519")
    _install_ansible(ctl, home / "venv")
    _install_collection(ctl, home)
    (home / "venv/bin/kubectl").symlink_to(binary("kubectl"))
    ctl.write(readme.INVENTORY_FILE, readme.INVENTORY)
    return home


def run_playbook(ctl: Machine, name: str, *options: str, **variables: Any) -> PlaybookRun:
    """Run the README's command with a playbook of the collection, such as ``verify``, or with a ``.yml`` file.

    ``variables`` become extra variables.
    """
    playbook = name if name.endswith(".yml") else f"metal.nodenet.{name}"
    command = [playbook if word == "metal.nodenet.verify" else word for word in readme.AUDIT]
    done = ctl.run(*command, *options, *(["-e", json.dumps(variables)] if variables else []))
    return PlaybookRun(done.returncode, done.stdout, done.stderr)


def _install_ansible(ctl: Machine, venv: Path) -> None:
    """Create a virtual environment with the packages of the tests, in which the checkout cannot be imported.

    The tests find the checkout through a .pth file. Python reads none in a directory that another .pth file adds.
    """
    ctl.exec(sys.executable, "-m", "venv", "--without-pip", "venv")
    (next(venv.glob("lib/*/site-packages")) / "packages.pth").write_text(sysconfig.get_path("purelib"))
    for command in distribution("ansible-core").entry_points.select(group="console_scripts"):
        script = venv / "bin" / command.name
        script.write_text(f"#!{HOME}/venv/bin/python\nfrom {command.module} import {command.attr}\n{command.attr}()\n")
        script.chmod(0o755)


def _install_collection(ctl: Machine, home: Path) -> None:
    for name in ("ansible/posix", "kubernetes/core"):
        path = f"collections/ansible_collections/{name}"
        shutil.copytree(Path(sys.prefix) / path, home / ".ansible" / path)
    ctl.exec("ansible-galaxy", "collection", "build", str(readme.TOP))
    ctl.exec("ansible-galaxy", "collection", "install", "--offline", next(home.glob("metal-nodenet-*.tar.gz")).name)
