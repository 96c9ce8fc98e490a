---
# "molecule test" without a scenario name runs this scenario. It has the playbooks of the scenario node.
prerun: false
ansible:
  env:
    ANSIBLE_CONFIG: ${MOLECULE_SCENARIO_DIRECTORY}/../../playbooks/molecule/containers/ansible.cfg
  executor:
    args:
      ansible_playbook:
        - --inventory=${MOLECULE_SCENARIO_DIRECTORY}/../inventory/
  playbooks:
    create: ../../playbooks/molecule/containers/create.yml
    prepare: ../shared/prepare_firewall.yml
    converge: ../node/converge.yml
    verify: ../node/verify.yml
    side_effect: ../node/side_effect.yml
    destroy: ../shared/destroy.yml
scenario:
  test_sequence: [destroy, create, prepare, check, converge, check, idempotence, verify,
                  side_effect, side_effect ../node/remove.yml, destroy]
