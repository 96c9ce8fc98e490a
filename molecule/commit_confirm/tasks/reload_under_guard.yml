---
# "systemctl daemon-reload" restarts the countdown of a timer that is relative to its activation.
- name: Arm a guard, and do not confirm it
  metal.nodenet.commit_guard:
    state: armed
    run_id: reloaded
    timeout: 10

- name: Reload systemd every second until the timer of the guard has rolled back
  ansible.builtin.shell:
    cmd: |
      for attempt in $(seq 40); do
        systemctl daemon-reload
        journal=$(journalctl --quiet --output=cat --unit=nodenet-guard-reloaded.service)
        case "$journal" in *"run reloaded is rolled back"*) echo "$journal"; exit 0;; esac
        sleep 1
      done
      exit 1
  register: reloaded
  changed_when: false

- name: Check that the guard has not expired early
  ansible.builtin.assert:
    that: "'rolling back run reloaded: not confirmed until' in reloaded.stdout"
