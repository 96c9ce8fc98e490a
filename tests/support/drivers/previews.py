# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs a whole preview in this process, for nodes that are not read: from the manifests to the files of the report."""

from __future__ import annotations

import base64
import json
from pathlib import Path

import yaml
from ansible_collections.metal.nodenet.plugins.module_utils.agent.modules import MODULES
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kinds import kinds_read
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.without_rules import state_without_rules
from ansible_collections.metal.nodenet.plugins.module_utils.review.preview import PreviewRequest, preview
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.gate_variables import gate_fields
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.preview_variables import ManifestSources
from ansible_collections.metal.nodenet.plugins.plugin_utils.preview.host_remarks import host_remarks
from ansible_collections.metal.nodenet.plugins.plugin_utils.preview.input import PreviewInput
from ansible_collections.metal.nodenet.plugins.plugin_utils.preview.report import report_preview
from ansible_collections.metal.nodenet.plugins.plugin_utils.preview.stored import OBJECT_FILES, REMARKS, read_facts

NODES = {"node1": ["192.0.2.11", "192.0.2.111"], "node2": ["192.0.2.12"]}


def previewed(folder, items, head=(), base=(), deleted=(), refuse=("losses",), mode="iptables", modules=tuple(MODULES),
              accept=(), failing=()):
    """Return the result of ``plan_report``, with ``entries`` and ``verdict`` of the files that it writes to ``folder``.

    ``failing``: steps that fail on node1.
    """
    paths = {}
    for name, documents in (("head", head), ("base", base), ("deleted", deleted)):
        (folder / f"{name}.yml").write_text(yaml.dump_all(documents, Dumper=yaml.CSafeDumper))
        paths[name] = [str(folder / f"{name}.yml")] if documents else []
    reader = PreviewInput(ManifestSources(paths["head"], paths["deleted"], "", paths["base"]))
    reader.read_manifests(None)
    snapshot = reader.store(items, kinds_read(items), {"select": {}})
    facts = read_facts(reader.folder)
    files = [base64.b64encode(Path(reader.folder, name).read_bytes()).decode() for name in OBJECT_FILES]
    for host, addresses in NODES.items():
        given = {"cluster": "the cluster", "node_name": host, "families": ["ipv4"], "mode": mode}
        params = {name: {**_defaults(name), **given} for name in modules}
        request = PreviewRequest(params, modules, files, True, facts.empty_pools)
        response = json.loads(json.dumps(preview(request, state_without_rules(host, addresses))))
        results = {name: {**result, **gate_fields(Gate(refuse, accept))}
                   for name, result in response["modules"].items()}
        results[modules[0]][REMARKS] = host_remarks(facts, response)
        (folder / "results" / host).mkdir(parents=True, exist_ok=True)
        results["outlook"] = response.get("outlook") or {}
        if host == "node1":
            results.update({name: {"failed": True, "msg": "timed out"} for name in failing})
        for name, result in results.items():
            (folder / "results" / host / f"{name}.json").write_text(json.dumps(result))
    report = report_preview({"results_dir": str(folder / "results"), "hosts": list(NODES), "errors": {}, "fail_on": [],
                             "snapshot": snapshot, "window": {}}, folder)
    assert failing or not report["failed_hosts"], report["table"]
    plan = json.loads((folder / "plan.json").read_text()) if report.get("plan_json") else {}
    return {**report, "entries": plan.get("entries"), "verdict": plan.get("verdict")}


def _defaults(module):
    return {option: spec.get("default") for option, spec in MODULES[module].options.argument_spec().items()}


def sentences(report, key="text"):
    """Return text and warning of each line of the summary in which this key is set."""
    return [f"{line['text']}. {line['warning']}" for line in report["changes"] if line[key]]
