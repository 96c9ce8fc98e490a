# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Templates and shell commands in objects are never executed. Tested with Ansible."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml
from fuzz import clusters
from support.drivers.own_tasks import drive_plays
from support.fakes.cluster_api import TOKEN, api_server
from support.harness.node import Node, node
from support.harness.playbooks import PlaybookRun, run_plays

KUBE, SNAPSHOT = "metal.nodenet.kube_nat_chains", "metal.nodenet.cluster_snapshot"


class Unsafe(str):
    """A text with the YAML tag ``!unsafe``, so that Ansible does not treat it as a template."""


yaml.SafeDumper.add_representer(Unsafe, lambda dumper, text: dumper.represent_scalar("!unsafe", str(text)))


def attacks(marker: Path) -> list[str]:
    """Return texts that create the file ``marker`` if anything executes them."""
    touch = f"touch {marker}"
    return [f"{{{{ lookup('ansible.builtin.pipe', '{touch}') }}}}",
            f"{{% set x = lookup('ansible.builtin.pipe', '{touch}') %}}{{{{ x }}}}", f"$({touch})", f"`{touch}`",
            f"; {touch} #",
            f"| {touch}", f"a\n{touch}\n", f"'; {touch}; '", f'"; {touch}; "', f"!unsafe {{{{ 7 * 7 }}}} $({touch})"]


def with_attacks(objects: list[Any], texts: list[str]) -> list[Any]:
    """Add the texts to all fields that may contain any text."""
    for number, one in enumerate(objects):
        meta = one["metadata"]
        labels = {f"evil-{index}": text for index, text in enumerate(texts)}
        meta["labels"] = {**labels, **dict.fromkeys(texts, "x"), **meta.get("labels", {})}
        meta["annotations"] = {**labels, **meta.get("annotations", {})}
        one["evil"] = {text: [text] for text in texts}
        for endpoint in one.get("endpoints", ()):
            endpoint["nodeName"] = texts[number % len(texts)]
            endpoint["hints"] = {"forZones": [{"name": text} for text in texts]}
    return objects


def unsafe(value: Any) -> Any:
    """Mark all texts in a value as :class:`Unsafe`."""
    if isinstance(value, dict):
        return {Unsafe(key): unsafe(one) for key, one in value.items()}
    if isinstance(value, list):
        return [unsafe(one) for one in value]
    return Unsafe(value) if isinstance(value, str) else value


@pytest.fixture
def one() -> Iterator[Node]:
    with node() as empty:
        yield empty


def run(one: Node, folder: Path, tasks: list[dict[str, Any]], way: Callable[..., PlaybookRun] = run_plays,
        **variables: Any) -> PlaybookRun:
    done = way(folder, [{"hosts": "all", "vars": variables, "tasks": tasks}], {"node-1": one}, "--diff", "-vv")
    assert "Traceback" not in done.text, done.text
    return done


def show(name: str) -> dict[str, Any]:
    """Return a task that uses a result in a template. A template inside of the result must not be executed."""
    return {"ansible.builtin.debug": {
        "msg": "{{ " + name + " | to_json }} {{ " + name + ".warnings | default([]) | join }}"}}


@pytest.mark.play
def test_templates_and_commands_in_objects_are_not_executed(one: Node, tmp_path: Path) -> None:
    marker = tmp_path / "pwned"
    texts = attacks(marker)
    services = with_attacks(clusters.services("shop", 1), texts)
    (tmp_path / "cluster.json").write_text(json.dumps({"kind": "List",
                                                       "items": services + with_attacks(clusters.calico(), texts)}))
    (tmp_path / "services.json").write_text(json.dumps(services))
    listed = {"/api/v1/services": ("v1", "Service", services[:1]),
              "/apis/discovery.k8s.io/v1/endpointslices": ("discovery.k8s.io/v1", "EndpointSlice", services[1:]),
              "/api/v1/nodes": ("v1", "Node", []), "/api/v1/pods": ("v1", "Pod", [])}
    inline = {"services": "{{ given[:1] }}", "endpoint_slices": "{{ given[1:] }}"}
    with api_server(listed) as server:
        api = {"host": server.host, "api_key": TOKEN, "kinds": ["Service", "EndpointSlice", "Node"]}
        done = run(one, tmp_path, [
            {KUBE: {"cluster": "cluster.json", "node_name": "node-1"}, "register": "from_file"}, show("from_file"),
            *({f"metal.nodenet.{name}": {"cluster": "cluster.json", **more}, "register": "calico"} for name, more in (
                ("calico_masq", {}), ("floating_ip", {"node_name": "node-1"}), ("service_loop_block", {}))),
            show("calico"),
            {KUBE: {"node_name": "node-1", **inline}, "register": "from_play"}, show("from_play"),
            {"ansible.builtin.set_fact": {
                "given": "{{ lookup('ansible.builtin.file', 'services.json') | from_json }}"}},
            {KUBE: {"node_name": "node-1", **inline}, "register": "from_lookup"}, show("from_lookup"),
            {SNAPSHOT: {"api": api, "dest": str(tmp_path / "snapshots")}, "register": "snapshot"}, show("snapshot"),
            {KUBE: {"cluster": "{{ snapshot.path }}", "node_name": "node-1"}, "register": "from_api"}, show("from_api"),
        ], given=unsafe(services))
    assert done.code == 0, done.text
    assert not marker.exists()
    # All sources lead to the same rules, so only the first run of each module changes something.
    assert "10.244.1.1:8080" in one.save("ipv4")
    assert "198.51.100.70" in one.save("ipv4")
    assert "node-1" in done.stdout
    assert " changed=5 " in done.stdout, done.stdout[-2000:]


@pytest.mark.slow
def test_templates_in_error_messages_are_not_executed(one: Node, tmp_path: Path) -> None:
    marker, proof = tmp_path / "pwned", tmp_path / "proof"
    # Prove that the attack works: in a playbook, the same text is a template.
    tasks: list[dict[str, Any]] = [{"ansible.builtin.debug": {"msg": attacks(proof)[0]}}]
    for number, text in enumerate(attacks(marker)[:7]):
        objects = clusters.services("shop", 1)
        meta, spec = objects[0]["metadata"], objects[0]["spec"]
        place: tuple[dict[str, Any], str] = (
            (meta, "name"), (spec, "type"), (spec["ports"][0], "name"), (meta, "namespace"), (spec, "sessionAffinity"),
            (objects[1], "addressType"), (spec, "clusterIP"))[number]
        place[0][place[1]] = text
        (tmp_path / f"{number}.json").write_text(json.dumps({"kind": "List", "items": objects}))
        tasks += [{KUBE: {"cluster": f"{number}.json", "node_name": "node-1"}, "register": "result",
                   "ignore_errors": True}, show("result")]
        if place[0] is meta:
            tasks += [{SNAPSHOT: {"file": f"{number}.json", "dest": str(tmp_path / "snapshots")}, "register": "result",
                       "ignore_errors": True}, show("result")]
    done = run(one, tmp_path, tasks, drive_plays)
    assert done.code == 0, done.text
    assert proof.exists()
    assert not marker.exists()
    # All objects are rejected, except that with the invalid cluster IP. Like kube-proxy, we ignore it with a warning.
    assert done.stdout.count("...ignoring") == 8
    # The message contains the original text.
    assert "lookup('ansible.builtin.pipe'" in done.stdout
