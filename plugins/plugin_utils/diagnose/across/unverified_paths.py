# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The paths between pods that an audit has neither shown nor refuted."""

from __future__ import annotations

from collections.abc import Mapping

from ....module_utils.diagnosis.pod_network.facts import UNVERIFIED_PATHS, UnverifiedPaths
from ....module_utils.diagnosis.summary import Summary

#: By the name of the Node and by family.
UnverifiedPathsByNode = Mapping[str, Mapping[str, UnverifiedPaths]]


def unverified_paths_in(summary: Summary) -> dict[str, UnverifiedPaths]:
    """Return those of one node by family."""
    return {family: UnverifiedPaths(*fields) for family, fields in summary.get(UNVERIFIED_PATHS, {}).items()}
