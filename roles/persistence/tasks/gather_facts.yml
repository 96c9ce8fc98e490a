---
- name: Detect the service manager and the Python interpreter
  when: ansible_facts.service_mgr is not defined or ansible_facts.python is not defined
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
