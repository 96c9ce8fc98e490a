# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The identity of an object of the cluster."""

from __future__ import annotations

from typing import NamedTuple

from ....module_utils.messages import one_line


class ObjectKey(NamedTuple):
    """Identifies an object. Both API groups of Calico show the same objects, so the group is no part of it."""

    kind: str
    #: Empty for a kind without namespaces.
    namespace: str
    name: str

    @property
    def full_name(self) -> str:
        """Such as ``default/shop``."""
        return f"{self.namespace}/{self.name}" if self.namespace else self.name

    @property
    def path(self) -> str:
        """Such as ``Service/default/shop``."""
        return f"{self.kind}/{self.full_name}"

    @property
    def title(self) -> str:
        """Such as ``Service default/shop``."""
        return f"{one_line(self.kind)} {one_line(self.full_name)}".strip()
