---
- name: Detect the service manager and the Python interpreter
  ansible.builtin.setup:
    gather_subset: ["!all", "!min", python, service_mgr]
