---
- name: Create
  hosts: localhost
  tasks:
    - name: Start the containers, with Debian {{ debian_release }}
      ansible.builtin.command:
        argv: ["{{ ansible_playbook_python }}", "{{ playbook_dir }}/files/start.py", "{{ request | to_json }}"]
      vars:
        of_containers: "{{ groups['containers'] | map('extract', hostvars) }}"
        request:
          scenario: "{{ scenario_directory }}"
          release: "{{ debian_release }}"
          label: "{{ of_containers[0].checkout_id }}"
          containers: >-
            {{ dict(groups['containers'] | zip(of_containers | map(attribute='container')
                                               | zip(of_containers | map(attribute='container_init')))) }}
      changed_when: true
