---
# The action plugin takes each option from its variable: see plugins/plugin_utils/common/variables/settings.py.
- name: Manage service rules
  metal.nodenet.kube_nat_chains:
  vars:
    nodenet_role_options: true
  register: kube_nat_result
  tags: [nodenet, kube_nat]
