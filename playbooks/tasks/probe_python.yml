---
# Comes before the probes if the modules have needed a newer Python. Ansible's own modules may need it, too.
- name: Use a newer Python for the probes
  ansible.builtin.import_tasks: ../../roles/node/tasks/newer_python.yml
