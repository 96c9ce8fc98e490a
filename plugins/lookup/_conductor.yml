---
DOCUMENTATION:
  name: _conductor
  short_description: "Internal: ask what the hosts of a write do next"
  version_added: 0.16.0
  author:
    - the metal.nodenet authors (!UNKNOWN)
  description:
    - The role C(node) uses it in the conditions and loops of its tasks, so you need not. Its results are internal.
  options:
    _terms:
      description: The name of a question, and its arguments.
      type: list
      elements: raw
      required: true

EXAMPLES: |
  - name: Finish the batch
    ansible.builtin.include_tasks: finish.yml
    when: inventory_hostname in lookup('metal.nodenet._conductor', 'unfinished')

RETURN:
  _raw:
    description: The answer, as the only element.
    type: list
    elements: raw
