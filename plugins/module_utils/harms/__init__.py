# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The harms of a change, and the one gate that decides which of them are refused.

A detector finds harms (``harm.py``), and never refuses one. For example, an edit removes the floating IP 192.0.2.25:

    detector: a certain loss, with the subject 192.0.2.25 and the cause "edit"
    gate:     refused, because the default refuses that cause; accepted, if nodenet_accept has 192.0.2.25

The roles, ``remove`` and Molecule ask the gate on the controller, for all hosts together. A user's task and a rollback
ask it on the node.
"""
