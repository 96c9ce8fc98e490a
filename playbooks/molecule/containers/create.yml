---
- name: Create
  hosts: localhost
  tasks:
    - name: Check that the scenario has all its steps and playbooks
      ansible.builtin.command:
        argv: ["{{ ansible_playbook_python }}", "{{ playbook_dir }}/files/steps.py", "{{ scenario_directory }}"]
      changed_when: false

    - name: Build the image if it does not exist, for Debian {{ debian_release }}
      ansible.builtin.command:
        argv: "{{ [playbook_dir ~ '/image/build.sh', debian_release] + package_lists }}"
      vars:
        # A scenario can have a file with additional packages.
        package_lists: "{{ query('ansible.builtin.fileglob', scenario_directory ~ '/packages') }}"
      register: image
      changed_when: false

    # files/network.py connects the containers, so podman creates no network.
    - name: Start the containers
      ansible.builtin.command:
        argv: "{{ run + capabilities + security + [image.stdout_lines[0]] + command }}"
      environment: "{{ {'CONTAINERS_CONF': image.stdout_lines[1]} if image.stdout_lines | length > 1 else {} }}"
      vars:
        systemd: "{{ hostvars[item].container_init }}"
        run:
          - podman
          - run
          - --detach
          - --name={{ hostvars[item].container }}
          - --hostname={{ item }}
          - --network=none
          # With cgroup v2, this gives systemd a writable /sys/fs/cgroup. No volume is needed for that.
          - --systemd={{ 'always' if systemd else 'false' }}
          - --label=metal.nodenet={{ hostvars[item].checkout_id }}
        # systemd and the network namespaces of pods need SYS_ADMIN.
        capabilities: [--cap-add=NET_ADMIN, --cap-add=NET_RAW, --cap-add=SYS_ADMIN]
        # podman's AppArmor profile denies each mount, but "ip netns exec" and the image's unit own-proc-sys-net mount.
        # SELinux also keeps systemd from writing to its cgroups, unless the machine sets container_manage_cgroup.
        security: [--security-opt=apparmor=unconfined, --security-opt=label=disable]
        # systemd 257 starts on a host with cgroup v1 only with this variable.
        command: >-
          {{ ['/sbin/init', 'SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE=1'] if systemd else ['sleep', 'infinity'] }}
      loop: "{{ groups['containers'] }}"
      changed_when: true
