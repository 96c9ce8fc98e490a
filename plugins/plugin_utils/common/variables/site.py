# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the files beside a user's ``site.yml``. In our playbooks, Ansible only searches the collection's directory."""

from __future__ import annotations

import os
from typing import Any

from ansible import context
from ansible.module_utils.common.validation import check_type_list

from ..files import COLLECTION

_PLAYBOOKS = str(COLLECTION / "playbooks")


def is_our_playbook(playbook_dir: Any) -> bool:
    """Return whether the value of Ansible's variable ``playbook_dir`` is the directory of the collection."""
    return bool(playbook_dir) and os.path.realpath(str(playbook_dir)) == _PLAYBOOKS


def site_directories() -> list[str]:
    """Return the directories of the user's playbooks on the command line, and the working directory."""
    playbooks = [path for path in context.CLIARGS.get("args") or () if os.path.isfile(path)]
    folders = [*(os.path.dirname(os.path.abspath(path)) for path in playbooks), os.getcwd()]
    return [folder for folder in dict.fromkeys(map(os.path.realpath, folders)) if folder != _PLAYBOOKS]


def site_paths(value: Any, playbook_dir: str) -> Any:
    """Return the absolute paths that a list of paths would have in ``site.yml``; an invalid value as it is."""
    if not value or not isinstance(value, (str, list)):
        return value
    # Ansible splits a text at commas, which can also be part of one path.
    if isinstance(value, str) and os.path.exists(whole := _site_path(value, playbook_dir)):
        return [whole]
    return [_site_path(str(path), playbook_dir) for path in check_type_list(value)]


def _site_path(path: str, playbook_dir: str) -> str:
    folders = site_directories() or [os.getcwd()]
    if path.startswith(f"{playbook_dir}/"):
        candidates = [folder + path.removeprefix(playbook_dir) for folder in folders]
    else:
        candidates = [os.path.join(folder, inner, os.path.expanduser(path))
                      for folder in folders for inner in ("files", "")]
    return next(filter(os.path.exists, candidates), candidates[-1])
