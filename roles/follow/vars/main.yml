---
follow_agent: "{{ follow_state_dir }}/agent/nodenet.pyz"
follow_interpreter: "{{ follow_python or follow_new_agent.python }}"
follow_directory: "{{ follow_state_dir }}/follow"
follow_command: "{{ follow_interpreter }} {{ follow_agent }} --state-dir {{ follow_state_dir }} follow"
