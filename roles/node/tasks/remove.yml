---
# Removes units and files without looking at node_persistence and node_prerequisites: these variables may have had other
# values when the role was applied.
- name: Check the version of ansible-core
  ansible.builtin.import_tasks: check_ansible.yml

# The variables of an include have precedence over those of the caller.
- name: Judge the removal, if the variables refuse losses
  tags: [always]
  ansible.builtin.include_tasks: begin_review.yml
  vars: &removal
    kube_nat_state: absent
    calico_nat_state: absent
    # If a later module fails, healing must not bring back the rules that are already removed.
    fleet_removes: true
    nodenet_has_look: true

- name: Stop healing, which would restore the removed rules
  ansible.builtin.import_role:
    name: metal.nodenet.persistence
    tasks_from: healer
    rolespec_validate: false
    public: false
  vars:
    persistence_healer: stopped
    nodenet_has_look: true

- name: Remove rules and sets
  tags: [nodenet]
  block:
    - name: Remove rules and sets
      tags: [always]
      ansible.builtin.include_tasks: rules.yml
      vars: *removal
  rescue:
    - name: Start healing again, because the remaining rules are still in use
      ansible.builtin.import_role:
        name: metal.nodenet.persistence
        tasks_from: healer
        rolespec_validate: false
        public: false
      vars:
        persistence_healer: started

    - name: Report why the rules were not removed
      ansible.builtin.fail:
        msg: "{{ ansible_failed_result.msg | default('no message') }}"
      tags: [always]

- name: Remove the node agent, its saved data and the units
  ansible.builtin.import_role:
    name: metal.nodenet.persistence
    tasks_from: remove_of_node
    public: false
  vars:
    nodenet_has_look: true

- name: Remove the sysctl file and the module file
  ansible.builtin.import_role:
    name: metal.nodenet.prerequisites
    tasks_from: remove
    rolespec_validate: false
    public: false
  vars:
    nodenet_has_look: true

- name: End the review
  tags: [always]
  ansible.builtin.include_tasks: end_review.yml
  vars: *removal
