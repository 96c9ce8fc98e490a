---
# Collections that this collection (see galaxy.yml) and its tests depend on. "make setup" installs them from the PyPI
# package ansible, without a Galaxy server. This command installs them from Galaxy:
#
#   ansible-galaxy collection install -r tests/requirements.yml
collections:
  - name: ansible.posix
    version: ">=2.0.0"
  - name: kubernetes.core
    version: ">=6.0.0"
  - name: ansible.utils
    version: ">=6.0.0"
