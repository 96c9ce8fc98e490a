---
persistence_agent: "{{ persistence_state_dir }}/agent/nodenet.pyz"
persistence_interpreter: >-
  {{ persistence_python or persistence_new_agent.python | default(ansible_facts.python.executable) }}
persistence_by_systemd: >-
  {{ persistence_units == 'always' or (persistence_units == 'auto' and ansible_facts.service_mgr == 'systemd') }}
