# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the first task of a preview leaves for the others. It is in Ansible's directory of this run."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from ..change.judge.remarks import Remark, read_remark
from ..common.cluster.object_key import ObjectKey

#: The cluster files with the fields of ``ObjectDifference``, and the file with the Nodes.
OBJECT_FILES = ("same.json.gz", "before.json.gz", "after.json.gz")
NODES_FILE = "nodes.json.gz"
FACTS_FILE = "facts.json"
#: The key of a recorded result that has the remarks about its host.
REMARKS = "remarks"


class PreviewFacts(NamedTuple):
    """What a preview knows about the manifests. Of objects that are not evaluated, it has only the names."""

    #: The fields of each ``ProposedChange``.
    manifests: list[dict[str, Any]]
    #: What each address or port stands for.
    placeholders: dict[str, str]
    not_evaluated: list[str]
    notes: list[str]
    #: The kinds in which rules can see a difference.
    changed_kinds: list[str]
    has_calico: bool
    pod_names: dict[str, str]
    #: Those about all hosts.
    remarks: Sequence[Remark]
    #: The networks of the deleted pools that have no pods.
    empty_pools: Sequence[str]
    #: The pools, ranges and floating IPs that each changed object has or had, by its title.
    networks: Mapping[str, Sequence[str]]

    @property
    def changing(self) -> list[dict[str, Any]]:
        """The manifests that change their object."""
        return [manifest for manifest in self.manifests if manifest["action"] != "unchanged"]


def key_in(manifest: Mapping[str, Any]) -> ObjectKey:
    """Return the object of an item of ``PreviewFacts.manifests``."""
    return ObjectKey(manifest["kind"], manifest["namespace"], manifest["name"])


def read_facts(folder: str) -> PreviewFacts:
    """Return the facts in the directory of a preview. Raises ``OSError``."""
    facts = PreviewFacts(*json.loads(Path(folder, FACTS_FILE).read_bytes()))
    return facts._replace(remarks=list(map(read_remark, facts.remarks)))
