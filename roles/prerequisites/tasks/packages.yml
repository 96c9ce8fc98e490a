---
- name: Detect the distribution and the kernel
  ansible.builtin.setup:
    gather_subset: ["!all", "!min", distribution, platform]

- name: Load the package names of the distribution
  ansible.builtin.include_vars: "{{ prerequisites_vars_file }}"
  vars:
    prerequisites_vars_file: "{{ lookup('ansible.builtin.first_found', prerequisites_vars_files) }}"
    prerequisites_vars_files:
      files:
        - "{{ ansible_facts.os_family }}-{{ ansible_facts.distribution_major_version }}.yml"
        - "{{ ansible_facts.os_family }}.yml"
      paths: ["{{ role_path }}/vars"]
      skip: true
  when:
    - prerequisites_packages | length == 0
    - prerequisites_vars_file | length > 0

- name: Fail if the package names are not known
  ansible.builtin.fail:
    msg: >-
      {{ inventory_hostname }}: this role does not know which packages of {{ ansible_facts.distribution }}
      (family {{ ansible_facts.os_family }}) contain {{ prerequisites_unknown | join(', ') }}. Set their names in
      prerequisites_packages, or set prerequisites_install to false
  vars:
    prerequisites_unknown: >-
      {{ prerequisites_node.missing | reject('in', prerequisites_family_packages | default({})) }}
  when:
    - prerequisites_packages | length == 0
    - prerequisites_unknown | length > 0

- name: Install the packages
  ansible.builtin.package:
    name: >-
      {{ prerequisites_packages or
         prerequisites_node.missing | map('extract', prerequisites_family_packages) | list }}
    state: present

- name: Inspect the node again
  ansible.builtin.import_tasks: inspect.yml
