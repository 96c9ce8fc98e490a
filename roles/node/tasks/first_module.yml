---
# fleet_first_module: the file with a role's first module of Ansible itself. If that module fails, it runs again, with
# a newer Python if the node's interpreter is too old. The imports are static, so they add no task for a node.
- name: Run the first module
  block:
    - name: Run the first module
      ansible.builtin.import_tasks: "{{ fleet_first_module }}"
  rescue:
    - name: Use a newer Python, if the interpreter is too old
      ansible.builtin.import_tasks: newer_python.yml

    - name: Run the first module again
      ansible.builtin.import_tasks: "{{ fleet_first_module }}"
