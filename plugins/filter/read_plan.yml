---
DOCUMENTATION:
  name: read_plan
  short_description: Read a plan.json of this or an earlier release
  version_added: 0.1.0
  author:
    - the metal.nodenet authors
  description:
    - Returns what a playbook needs to enforce a plan that M(metal.nodenet.plan_report) has written.
    - Fails if the file is not a plan, or if a newer release wrote it.
  options:
    _input:
      description: The path of the file on the controller.
      type: path
      required: true
    host:
      description: The host whose planned changes are returned.
      type: str
    snapshot:
      description: The path of a snapshot of M(metal.nodenet.cluster_snapshot) to compare with the input of the plan.
      type: path

EXAMPLES: |
  node_expect_plans: "{{ ('.nodenet/plan.json' | metal.nodenet.read_plan(host=inventory_hostname)).expected }}"

RETURN:
  _value:
    description:
      - C(created) is the time of the plan, and C(sha256) the checksum of its snapshot.
      - C(same_input) tells whether O(snapshot) has the objects from which the plan was made.
      - C(expected) has the value of C(expect_plan) for each module. It is empty if O(host) is not in the plan.
    type: dict
