---
# Reviews what the modules' own tasks in a user's playbook leave on each host. It writes no rules.
- name: Review the tasks of the modules
  hosts: "{{ nodenet_hosts | default('nodenet_molecule') }}"
  gather_facts: false
  check_mode: true
  diff: true
  tasks:
    - name: Look at the hosts
      nodenet_review_tasks:
        step: look
        folder: "{{ task_review_folder }}"

    - name: Judge the changes  # noqa: run-once[task]
      nodenet_review_tasks:
        step: judge
        folder: "{{ task_review_folder }}"
      run_once: true
