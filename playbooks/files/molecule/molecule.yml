---
# Tests your variables for metal.nodenet on containers. Your choices are in config/settings.yml.
prerun: false
ansible:
  cfg:
    defaults:
      callback_result_format: yaml
      internal_poll_interval: 0.05
      localhost_warning: false
scenario:
  test_sequence: [destroy, create, converge, idempotence, verify, destroy]
  create_sequence: [create]
  converge_sequence: [create, converge]
  destroy_sequence: [destroy]
