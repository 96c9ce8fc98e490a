---
bugfixes:
  - General - After Ctrl-C, a playbook sometimes went on waiting for a running command, or for a task that was sending
    its result. It now ends, and kills tasks that do not react within 3 seconds.
