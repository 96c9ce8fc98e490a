---
- name: Detect the service manager and the Python interpreter
  # Cached facts do not prove that an old interpreter can run Ansible's modules.
  when: >-
    ansible_facts.service_mgr is not defined or ansible_facts.python is not defined
    or node_has_old_python is defined or ansible_facts.python.version.minor | default(9) < 9
  ansible.builtin.import_tasks: ../../node/tasks/first_module.yml
  vars:
    fleet_first_module: ../../persistence/tasks/setup.yml
