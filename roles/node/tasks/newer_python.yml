---
# For the first module of Ansible itself in a role, after it has failed. If the node's interpreter is too old for
# Ansible, the rest of the run uses a newer one. The modules of the collection find it without these tasks.
- name: Look for a newer Python
  metal.nodenet.change_step:
    step: find_python
  register: node_found_python

- name: Use the newer Python
  ansible.builtin.set_fact:
    ansible_python_interpreter: "{{ node_found_python.path }}"  # noqa: var-naming[no-role-prefix]
  when: node_found_python.path | length > 0
