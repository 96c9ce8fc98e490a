# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The message for a private interface of Ansible that is gone. docs/develop/design-notes.md lists them."""

from __future__ import annotations

from ansible.release import __version__


def missing_hook(job: str) -> str:
    """Return why the collection stops. ``job`` completes "cannot ..."."""
    return (f"metal.nodenet cannot {job} with ansible-core {__version__}. Use a version that meta/runtime.yml of the "
            f"collection names as tested")
