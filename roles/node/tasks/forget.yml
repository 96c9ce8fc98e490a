---
# For node_persistence: false. The units stay as long as the node has a configuration to restore.
- name: Delete the last-applied configurations
  metal.nodenet.node_agent:
    state: forgotten
    modules: "{{ node_unstored_modules }}"
    state_dir: "{{ node_state_dir }}"
  register: node_forgotten

- name: Show what the node still restores
  ansible.builtin.debug:
    msg: >-
      node_persistence is false, but {{ inventory_hostname }} keeps the last-applied configurations of
      {{ node_forgotten.remaining | join(', ') }} and the units that restore them, because
      {{ node_forgotten.kept_because or 'this run does not manage these modules, or stores their configuration' }}.
  when:
    - node_unstored_modules | length > 0
    - node_forgotten.remaining | length > 0

- name: Remove the units that restore rules
  ansible.builtin.include_role:
    name: metal.nodenet.persistence
    tasks_from: stop_restoring
  when:
    - node_unstored_modules | length > 0
    - node_forgotten.installed
    - node_forgotten.remaining | length == 0
