# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The findings about entries that name pods: whether they follow them, and which have just ended."""

from __future__ import annotations

from ..finding import WARNING, Code

POD_MOVED = Code(
    "pod-moved", WARNING, "a pod of an egress entry has ended, and no other pod has its address. Its rule is not "
    "compared", "Write again, or wait for healing", whole_node=True)
PODS_NOT_FOLLOWED = Code(
    "pods-not-followed", WARNING, "entries name pods or close ports, but the service for them is stopped, hangs or "
    "fails. Only the next healing gives a new pod its rules, and closes the ports after a flush",
    "Read journalctl -u nodenet-pods -u nodenet-follow. A write starts nodenet-pods again", whole_node=True)
