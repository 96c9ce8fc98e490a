---
# Stops an old ansible-core while it parses a playbook or role, before it meets a keyword that it does not know. The
# import adds no task.
- name: Check the version of ansible-core
  ansible.builtin.import_tasks:
    file: >-
      {{ ('no_tasks.yml' if ansible_version.major > 2 or ansible_version.minor >= 18) | mandatory(
         'metal.nodenet needs ansible-core 2.18 or newer, but this is ansible-core ' ~ ansible_version.full ~ '.') }}
