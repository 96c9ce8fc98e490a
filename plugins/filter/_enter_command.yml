---
DOCUMENTATION:
  name: _enter_command
  short_description: Enter a playbook in the log of commands
  version_added: 0.14.0
  author:
    - the metal.nodenet authors
  description:
    - The roles and playbooks that may write have this filter in the path of an import. So their command is in the log
      of C(nodenet_dir) before Ansible runs its first task.
  positional: _input
  options:
    _input:
      description: Path of a file of tasks.
      type: str
      required: true

EXAMPLES: |
  - name: Enter the command in the log
    ansible.builtin.import_tasks:
      file: "{{ 'no_tasks.yml' | metal.nodenet._enter_command }}"

RETURN:
  _value:
    description: The same path.
    type: str
