---
- name: Prepare the containers
  ansible.builtin.import_playbook: ../shared/prepare.yml

- name: Prepare the API server
  hosts: gateway
  vars_files: [vars/cluster.yml]
  vars:
    program_directory: "{{ scenario_directory }}/../../tests/support/fakes"
  tasks:
    - name: Create certificates and a kubeconfig
      ansible.builtin.command:
        argv:
          - "{{ ansible_playbook_python }}"
          - -c
          - import cluster_api, pathlib, sys; cluster_api.create_certificates(pathlib.Path(sys.argv[1]), sys.argv[2])
          - "{{ api_directory }}"
          - 172.18.0.1
        chdir: "{{ program_directory }}"
      delegate_to: localhost
      changed_when: true

    - name: Copy the certificates and the program
      ansible.builtin.command:
        argv: [podman, cp, "{{ item }}", "{{ container }}:/srv/"]
      loop: ["{{ api_directory }}", "{{ program_directory }}/cluster_api.py"]
      delegate_to: localhost
      changed_when: true

    # It reads the objects of the cluster from a named pipe, which it keeps open.
    - name: Start the API server
      ansible.builtin.command:
        argv:
          - podman
          - exec
          - --detach
          - "{{ container }}"
          - sh
          - -c
          - mkfifo /run/cluster && exec python3 /srv/cluster_api.py /srv/api <>/run/cluster
      delegate_to: localhost
      changed_when: true

    - name: Create the objects of the cluster
      ansible.builtin.include_tasks: tasks/change_cluster.yml
      vars:
        objects: "{{ cluster }}"
