---
# Requests the health checks of the load balancer. health: the expected status by node.
- name: Request the health check of each node
  ansible.builtin.uri:
    url: "http://{{ hostvars[item.key].uplink_address }}:30092/"
    status_code: "{{ item.value }}"
  loop: "{{ health | ansible.builtin.dict2items }}"
