# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The results and the log in ``nodenet_dir``.

``result.json`` has the result of the last command, and each earlier result that still matters: its window is
unfinished, or a node can undo its run. Each command reads the file again whenever it saves it, so commands that run at
the same time keep each other's results. A command that writes also keeps its own result under its run id.
``log.json`` has the order of the commands.
"""
