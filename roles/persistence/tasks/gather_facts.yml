---
- name: Detect the service manager and the Python interpreter
  # Cached facts do not prove that an old interpreter can run Ansible's modules.
  when: >-
    ansible_facts.service_mgr is not defined or ansible_facts.python is not defined
    or node_has_old_python is defined or ansible_facts.python.version.minor | default(9) < 9
  block:
    - name: Detect the service manager and the Python interpreter
      ansible.builtin.setup:
        gather_subset: ["!all", "!min", python, service_mgr]
  rescue:
    - name: Use a newer Python, if the interpreter is too old
      ansible.builtin.import_tasks: ../../node/tasks/newer_python.yml

    - name: Detect the service manager and the Python interpreter again
      ansible.builtin.setup:
        gather_subset: ["!all", "!min", python, service_mgr]
