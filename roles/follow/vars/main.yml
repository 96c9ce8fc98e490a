---
follow_agent: "{{ follow_state_dir }}/agent/nodenet.pyz"
follow_interpreter: "{{ follow_python or follow_new_agent.python }}"
follow_directory: "{{ follow_state_dir }}/follow"
follow_command: "{{ follow_interpreter }} {{ follow_agent }} --state-dir {{ follow_state_dir }} follow"
# A follower that restarts does not answer the health checks of load balancers. 0 is no limit.
follow_restarts_at_once: >-
  {{ [1, ansible_play_hosts | length // 10] | max
     if follow_old_unit.status.ActiveState | default('') == 'active' else 0 }}
