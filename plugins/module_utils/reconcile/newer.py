# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A version of kube-proxy or Felix that is newer than any whose rules were recorded. It may write more than we know."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from ..finding import NOTE, Code

NOT_RECORDED = Code("not-recorded", NOTE, "this version of kube-proxy or Felix is newer than any that was recorded",
                    "If healthy nodes differ, report it with the archive of metal.nodenet.collect")
UNKNOWN_ADDITIONS = Code(
    "unknown-additions", NOTE,
    "a newer kube-proxy or Felix may have added these chains, sets or rules, so they are not compared",
    "Update the collection. Until then, check whether all nodes with this version have them")


class NewerVersion(NamedTuple):
    """Tells what such a version may have added from what is left over of the things that we know."""

    #: Such as ``kube-proxy 1.39``.
    program: str
    #: Return whether a rule is of a kind that known versions write, given its chain and its text.
    is_known_rule: Callable[[str, str], bool]
    #: Return whether a chain or set seems to belong to the program, although no known version has such a name.
    is_unknown_name: Callable[[str], bool] = lambda _name: False
