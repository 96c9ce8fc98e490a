---
# Reads the nodes that the connection in fleet_explained has reached, and repeats until it reaches no further node.
- name: Read the nodes that the request reaches
  metal.nodenet.explain_step:
    question: "{{ fleet_explained.question }}"
    read: "{{ item.node }}"
  delegate_to: "{{ item.host }}"
  become: true
  loop: "{{ fleet_explained.unread }}"
  loop_control:
    label: "{{ item.node }}"

- name: Follow the connection
  metal.nodenet.explain_step:
    question: "{{ fleet_explained.question }}"
  register: fleet_explained

- name: Go to the next nodes
  ansible.builtin.include_tasks: follow_connection.yml
  when: fleet_explained.unread | length > 0
