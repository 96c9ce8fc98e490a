---
# Writes the values of variable_names for each host to variables_file, without connecting to a host.
- name: Read the variables of all hosts
  hosts: localhost
  tasks:
    - name: Write the variables
      ansible.builtin.copy:
        content: >-
          { {% for host in groups['all'] %}{% set variables = hostvars[host] %}
          {{ host | to_json }}: [{% for name in variable_names %}
          {{ variables[name] | default(none) | to_json(vault_to_text=true) }}{{ '' if loop.last else ',' }}
          {% endfor %}]{{ '' if loop.last else ',' }}
          {% endfor %} }
        dest: "{{ variables_file }}"
        mode: "0600"
