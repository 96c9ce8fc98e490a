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

- name: Note in the cached facts that a later run must look again
  ansible.builtin.set_fact:
    node_has_old_python: true
    cacheable: true
  when: node_found_python.path | length > 0
