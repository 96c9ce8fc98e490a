# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The ways in which a run changes who writes the rules of Services on a node."""

from __future__ import annotations

from ..text_enum import TextEnum

#: The key under which the first module of a look has a ``WriterChange``. Only reviews read it.
WRITER_CHANGE = "nodenet_writer_change"
#: The key of a look that has run no step, because a running kube-proxy keeps the Services.
KEPT_BY_PROXY = "kept_by_proxy"


class WriterChange(TextEnum):
    """From whom the collection takes the Services, or to whom it leaves them."""

    FROM_RUNNING_PROXY = "from running proxy"
    #: No kube-proxy runs, but the node has its rules, or earlier runs have stored only Calico's.
    FROM_ABSENT_PROXY = "from absent proxy"
    TO_RUNNING_PROXY = "to running proxy"
    TO_ABSENT_PROXY = "to absent proxy"
