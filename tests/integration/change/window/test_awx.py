"""The workflow of docs/ci.md. ansible-runner runs each job as for AWX, and passes on only its artifacts."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml
from support.drivers.role import drive
from support.fakes.cluster_api import PATHS, TOKEN, api_server
from support.harness.node import node
from support.networks.small_fleet import SmallFleet
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, service
from support.samples.user_repository import write_files

PAGE = (Path(__file__).resolve().parents[4] / "docs/ci.md").read_text()
BLOCKS = dict(re.findall(r"```yaml\n# (\S+)\n(.*?)```", PAGE, re.DOTALL))
WRONG_ADVICE = r"\.html|(result|review|plan)\.(md|json)|ansible-playbook| -e |not a variable"
FAILING = {"name": "health", "command": ["false"], "retries": 0}
#: The default of EVENT_STDOUT_MAX_BYTES_DISPLAY, which counts characters.
EVENT_LIMIT = 1024
#: The nodes of the workflow that start after another one, by its name and its result.
NEXT_NODE = {(parent, result): name
             for name, result, parent in re.findall(r"(?m)^\| (\w+) \| on (success|failure) of the (\w+) \|", PAGE)}


def listed(event):
    """Return the text of an event in the output of a job. AWX cuts all but those of the playbook itself."""
    is_whole = event["event"].startswith("playbook_on") or len(event["stdout"]) <= EVENT_LIMIT
    return event["stdout"] if is_whole else event["stdout"][:EVENT_LIMIT - 1] + "…"


class Workflow:
    def __init__(self, stack, folder, way, source):
        self._way, self._jobs, self.artifacts = way, 0, {}
        self._api = stack.enter_context(api_server({}))
        self._api.paths.update({**PATHS, "/api/v1/namespaces/kube-system/configmaps": ("v1", "ConfigMap")})
        self._environment = {"K8S_AUTH_HOST": self._api.host, "K8S_AUTH_API_KEY": TOKEN}
        sources = {"export": {"node_cluster": "cluster.json"},
                   "api": {"nodenet_cluster_api": {}, "nodenet_current_endpoints": True}}
        self.fleet = SmallFleet(
            folder, {name: stack.enter_context(node()) for name in ("node1", "node2")},
            node_name="{{ inventory_hostname }}", node_prerequisites=False, persistence_units="never",
            node_families=["ipv4"], node_refuse=["losses"], **sources[source])

    def set_services(self, *names):
        objects = [*map(kubernetes_node, self.fleet.nodes), *(item for at, name in enumerate(names, 1) for item in (
            service(name, clusterIP=f"10.96.0.{at}"),
            endpoint_slice(endpoint("10.244.1.5"), name=name, service_name=name)))]
        self._api.replace(objects)
        self.fleet.write("cluster.json", {"kind": "List", "items": objects})

    def run(self, job, succeeds=True, has_runner=False, **variables):
        """Run a job in a new directory, and return its output. ``has_runner``: with the real ansible-runner."""
        self._jobs += 1
        folder = self.fleet.folder / f"job{self._jobs}"
        options = ["--check", "--diff"] if (job, self._way) == ("review", "role") else []
        variables = {**yaml.safe_load(BLOCKS.get(job, "{}")), **variables, **self.artifacts,
                     "awx_job_id": self._jobs, "awx_workflow_job_id": 1}
        inventory = "inventory/hosts.yml" if has_runner else "project/inventory.yml"
        write_files(folder, {
            **{f"project/{name}": text for name, text in BLOCKS.items() if name.endswith(".yml")},
            "project/site.yml": "[{hosts: nodes, gather_facts: false, roles: [metal.nodenet.node]}]",
            "project/cluster.json": (self.fleet.folder / "cluster.json").read_text(),
            inventory: (self.fleet.folder / "inventory.yml").read_text()})
        playbook = {"review": "plan.yml", "write": "apply.yml"} if self._way == "apply" else {}
        playbook = f"{job}.yml" if job in ("rollback", "failed") else playbook.get(job, "site.yml")
        output, has_succeeded, artifacts = (self._in_runner if has_runner else self._in_driver)(
            folder, playbook, options, variables)
        shutil.rmtree(folder)
        output = " ".join(re.sub(r"\x1b\[[0-9;]*m", "", output).split())
        assert has_succeeded == succeeds, output
        assert not re.search(WRONG_ADVICE, output), output
        self.artifacts |= artifacts
        return output

    def _in_driver(self, folder, playbook, options, variables):
        run = drive(folder / "project", playbook, *options, **variables,
                    environment={**self._environment, "ANSIBLE_SHOW_CUSTOM_STATS": "1"})
        line, statistics = next(iter(re.findall(r"(\tRUN: (.*))", run.text)), ("", "{}"))
        return run.text.replace(line, ""), not run.code, json.loads(statistics)

    def _in_runner(self, folder, playbook, options, variables):
        write_files(folder, {"env/envvars": json.dumps({**self._environment, "ANSIBLE_PIPELINING": "1"}),
                             "env/cmdline": " ".join(options), "env/extravars": json.dumps(variables)})
        subprocess.run(f"ansible-runner transmit . -p {playbook} | ansible-runner worker --delete | ansible-runner "
                       "process .", shell=True, cwd=folder, check=False, stdout=subprocess.DEVNULL)
        events = sorted((json.loads(path.read_text()) for path in folder.glob("artifacts/**/job_events/*.json")),
                        key=lambda event: event["counter"])
        # Only the results of tasks are cut. AWX has their whole text in the details of the host.
        assert not [event["stdout"] for event in events
                    if listed(event) != event["stdout"] and not event["event"].startswith("runner_")]
        [stats] = [event["event_data"] for event in events if event["event"] == "playbook_on_stats"]
        return " ".join(map(listed, events)), not stats["failures"] and not stats["dark"], stats["artifact_data"]


@pytest.mark.slow
def test_review_write_and_rollback_as_jobs(stack, tmp_path):
    workflow = Workflow(stack, tmp_path, "apply", "api")
    fleet = workflow.fleet
    workflow.set_services("web", "cart")
    assert 'nodenet_plan: "{{ nodenet_review_plan }}"' in workflow.run("review", nodenet_accept="")
    workflow.set_services("web", "cart", "other")
    assert "since the plan" in workflow.run("write", succeeds=False)
    assert workflow.artifacts["nodenet_write_run"] == "none" and "KUBE" not in str(fleet.saves())
    assert "nothing to roll back" in workflow.run("rollback")
    workflow.set_services("web", "cart")
    assert "nodenet_rollback_run: " in workflow.run("write", nodenet_accept="")
    assert workflow.artifacts["nodenet_write_hosts"] == {"changed": ["node1", "node2"]}
    before = fleet.saves()

    workflow.set_services("web")
    assert 'nodenet_accept: "default/cart"' in workflow.run("review", succeeds=False, nodenet_accept="")
    probes = "{{ [failing] if inventory_hostname == 'node2' else [] }}"
    workflow.run("write", succeeds=False, nodenet_accept="default/cart\n", nodenet_probes=probes, failing=FAILING)
    assert workflow.artifacts["nodenet_write_hosts"] == {"changed": ["node1"], "rolled_back": ["node2"]}
    assert "default/cart" not in fleet.nodes["node1"].save("ipv4")
    workflow.run("rollback")
    assert fleet.saves() == before
    assert "The write has failed" in workflow.run(NEXT_NODE["rollback", "success"], succeeds=False)


def test_a_failed_write_ends_in_a_node_that_fails_the_workflow():
    """A failed job fails its workflow only if no node starts after its failure."""
    last = NEXT_NODE[NEXT_NODE["write", "failure"], "success"]
    [play] = yaml.safe_load(BLOCKS[f"{last}.yml"])
    assert "ansible.builtin.fail" in play["tasks"][0] and play["hosts"] == "all"
    assert not {("review", "failure"), ("rollback", "failure"), (last, "failure")} & NEXT_NODE.keys()


@pytest.mark.play
def test_a_long_review_and_a_long_result_are_listed_to_their_end(stack, tmp_path):
    names = [f"{'long-' * 9}name-{number}" for number in range(24)]
    workflow = Workflow(stack, tmp_path, "role", "export")
    workflow.set_services("web", *names)
    workflow.fleet.load()
    workflow.set_services("web")
    review = workflow.run("review", succeeds=False, has_runner=True)
    accepted = re.findall(r'nodenet_accept: "([^"…]*)"', review)[-1]
    assert len(accepted) > EVENT_LIMIT and set(accepted.split(", ")) == {f"default/{name}" for name in names}
    assert "2 nodes: 2 to change" in review
    refusal = workflow.run("write", succeeds=False, has_runner=True)
    of_refusal = re.findall(r'nodenet_accept: "([^"…]*)"', refusal)[-1]
    assert {name.partition("@")[0] for name in of_refusal.split(", ")} == set(accepted.split(", "))
    output = workflow.run("write", succeeds=False, has_runner=True, nodenet_accept=accepted,
                          nodenet_probes="{{ [failing] if inventory_hostname == 'node2' else [] }}",
                          failing={**FAILING, "name": " ".join(names)})
    assert workflow.artifacts["nodenet_write_hosts"] == {"changed": ["node1"], "rolled_back": ["node2"]}
    result = output.rpartition("PLAY RECAP")[2]
    assert all(name in result for name in names) and "2 nodes: 1 changed, 1 rolled back" in result
    assert "To take node1 back, too: start a job" in result


@pytest.mark.slow
def test_an_incomplete_review_replaces_the_plan_of_an_earlier_job(stack, tmp_path):
    workflow = Workflow(stack, tmp_path, "role", "export")
    workflow.set_services("web")
    workflow.run("review")
    workflow.run("review", succeeds=False, kube_nat_masquerade_bit="{{ 99 if node_name == 'node2' else 14 }}")
    assert "has not read all its hosts" in workflow.run("write", succeeds=False)
    assert "KUBE" not in str(workflow.fleet.saves())
