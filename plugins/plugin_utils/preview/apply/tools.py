# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The ways to apply a manifest. Nothing in a cluster tells which one comes next."""

from __future__ import annotations

from collections.abc import Iterable

from ....module_utils.text_enum import TextEnum


class Tool(TextEnum):
    """Of results that are equally bad, a preview shows that of the first tool."""

    KUBECTL = "kubectl apply"
    #: Helm 4 upgrades a release in the way in which it was installed, so this includes all releases of Helm 3.
    HELM = "Helm's client-side apply"
    SERVER_SIDE = "server-side apply"


def tool_names(tools: Iterable[Tool]) -> str:
    """Return a text such as ``kubectl apply or server-side apply``."""
    return " or ".join(tools)
