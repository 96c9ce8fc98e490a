---
# If Ansible cannot read the inventory, it continues without hosts, and the run would succeed. So this play runs on
# localhost then.
- name: Stop if the inventory is empty
  ansible.builtin.fail:
    msg: The inventory has no hosts. If Ansible could not read it, a warning above shows the reason
  run_once: true
  when: groups['all'] | length == 0
