# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Conducts a change as the tasks of the role ``node``, in any number of plays and batches.

Only the first task reads Ansible's variables: see ``entry.py``. Each task returns its result, and the command gets one
summary.

Each task in ``roles/node/tasks`` is a step of the action plugin ``_change_step``:

=================== ================================= ==================================================
tasks               code                              what happens
=================== ================================= ==================================================
``main.yml``        entry.py, cluster.py, looking.py  reads the variables and the cluster, looks at the node
``new_nodes.yml``   new_nodes.py                      gives a new node the options of the others
``judge.yml``       judging.py, summary.py            judges all hosts, prints the summary, chooses what is next
``refuse.yml``      look/clearance.py                 fails the hosts of a refused run
``rollout.yml``     rollout.py, write/batches.py      includes ``batch.yml`` once for each batch
``batch.yml``       write/guarded.py, write/undo.py   writes a batch, and rolls it back after a failure
``write_alone.yml`` rollout.py                        replaces batches and guard if hosts can overtake others
``undo.yml``        undoing.py, write/last_command.py selects a run that has ended, and undoes it
=================== ================================= ==================================================
"""
