# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Why a run has a harm. Unless the variables say what to refuse, the cause decides."""

from __future__ import annotations

from collections.abc import Sequence

from ..text_enum import TextEnum


class Cause(TextEnum):
    """The cause of a harm."""

    #: An edit of variables or options, also through a sysctl.
    EDIT = "edit"
    #: The rules would go back to older objects than those that the node has applied.
    OLDER_OBJECTS = "older objects"
    #: A client gets in that one of the node's own rules blocks by its address.
    BLOCKED_CLIENT = "blocked client"
    #: An object claims an address or a port that is in use.
    CLAIM = "claim"
    #: The input lacks a Service, and nothing shows that the cluster has deleted it.
    MISSING_SERVICE = "missing Service"
    #: Tracked connections use what would otherwise end without a question.
    IN_USE = "in use"
    #: The cluster has changed or deleted an object.
    CLUSTER = "cluster"
    #: The rules of the node's last run come back.
    REPAIR = "repair"
    #: The user has asked for the removal.
    REMOVAL = "removal"

    @property
    def is_refused_by_default(self) -> bool:
        """Whether the default gate refuses a harm with this cause."""
        return self not in (Cause.CLUSTER, Cause.REPAIR, Cause.REMOVAL)


def worst(causes: Sequence[Cause]) -> Cause:
    """Return the first of some causes that the default gate refuses; the first of all if it refuses none."""
    return next((cause for cause in causes if cause.is_refused_by_default), causes[0])
