---
# The playbooks and checks of the scenario kube_nat, in nftables mode. All other settings are in
# .config/molecule/config.yml.
ansible:
  executor:
    args:
      ansible_playbook:
        - --inventory=${MOLECULE_SCENARIO_DIRECTORY}/../inventory/
        - --extra-vars=@${MOLECULE_SCENARIO_DIRECTORY}/vars/mode.yml
  playbooks:
    converge: ../kube_nat/converge.yml
    side_effect: ../kube_nat/side_effect.yml
scenario:
  test_sequence:
    - destroy
    - create
    - prepare
    - check
    - converge
    - check
    - idempotence
    - verify
    - verify ../kube_nat/verify.yml
    - side_effect
    - side_effect ../kube_nat/remove.yml
    - destroy
