---
# Removes units and files without looking at node_persistence and node_prerequisites: these variables may have had other
# values when the role was applied.
- name: Check the version of ansible-core
  ansible.builtin.import_tasks: check_ansible.yml

- name: Stop healing, which would restore the removed rules
  ansible.builtin.import_role:
    name: metal.nodenet.persistence
    tasks_from: healer
    public: false
  vars:
    persistence_healer: stopped

- name: Remove rules and sets
  block:
    - name: Remove rules and sets
      ansible.builtin.include_tasks: modules.yml
      vars:
        kube_nat_state: absent
        calico_nat_state: absent
        # If a later module fails, healing must not bring back the rules that are already removed.
        fleet_removes: true
        kube_nat_remember: "{{ node_stored_modules | length > 0 }}"
        calico_nat_remember: "{{ node_stored_modules | length > 0 }}"
  rescue:
    - name: Start healing again, because the remaining rules are still in use
      ansible.builtin.include_role:
        name: metal.nodenet.persistence
        tasks_from: healer
      vars:
        persistence_healer: started

    - name: Report why the rules were not removed
      ansible.builtin.fail:
        msg: "{{ ansible_failed_result.msg | default('no message') }}"

- name: Remove the node agent, its saved data and the units
  ansible.builtin.include_role:
    name: metal.nodenet.persistence
  vars:
    persistence_state: absent
    persistence_state_dir: "{{ node_state_dir }}"

- name: Remove the sysctl file and the module file
  ansible.builtin.include_role:
    name: metal.nodenet.prerequisites
    tasks_from: remove
