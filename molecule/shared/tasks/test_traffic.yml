---
# Sends the requests in the variable checks from this container, all at the same time. packets.py describes the
# format of a check.
- name: Check that there are checks, and that a container sends each of them
  ansible.builtin.assert:
    that: [checks | length > 0, absent_senders | length == 0]
    fail_msg: >-
      {{ 'these senders are not in the play: ' ~ absent_senders | join(', ') if checks else 'there are no checks' }}
    quiet: true
  vars:
    absent_senders: >-
      {{ checks | map(attribute='from') | map('regex_replace', '/.*', '') | difference(ansible_play_hosts) }}

- name: Send requests, and compare the replies with the expected ones
  ansible.builtin.command:
    argv: [packets.py, check]
    stdin: "{{ own_checks | to_json }}"
  vars:
    own_checks: "{{ checks | selectattr('from', 'match', inventory_hostname ~ '(/|$)') }}"
  when: own_checks | length > 0
  changed_when: false
  register: traffic

- name: Show the replies
  ansible.builtin.debug:
    msg: "{{ traffic.stdout_lines }}"
  when: traffic is not skipped
