---
# The playbooks and checks of the scenario kube_nat, in nftables mode.
prerun: false
ansible:
  env:
    ANSIBLE_CONFIG: ${MOLECULE_SCENARIO_DIRECTORY}/../../playbooks/molecule/containers/ansible.cfg
  executor:
    args:
      ansible_playbook:
        - --inventory=${MOLECULE_SCENARIO_DIRECTORY}/../inventory/
        - --extra-vars=@${MOLECULE_SCENARIO_DIRECTORY}/vars/mode.yml
  playbooks:
    create: ../../playbooks/molecule/containers/create.yml
    prepare: ../shared/prepare.yml
    converge: ../kube_nat/converge.yml
    side_effect: ../kube_nat/side_effect.yml
    destroy: ../shared/destroy.yml
scenario:
  test_sequence: [destroy, create, prepare, check, converge, check, idempotence, verify,
                  side_effect, side_effect ../kube_nat/remove.yml, destroy]
