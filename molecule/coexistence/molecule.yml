---
prerun: false
ansible:
  env:
    ANSIBLE_CONFIG: ${MOLECULE_SCENARIO_DIRECTORY}/../../playbooks/molecule/containers/ansible.cfg
  executor:
    args:
      ansible_playbook:
        - --inventory=${MOLECULE_SCENARIO_DIRECTORY}/../inventory/
        - --inventory=${MOLECULE_SCENARIO_DIRECTORY}/inventory.yml
  playbooks:
    create: ../../playbooks/molecule/containers/create.yml
    destroy: ../shared/destroy.yml
scenario:
  test_sequence: [destroy, create, prepare, check, converge, check, idempotence, verify,
                  side_effect, side_effect reload.yml, side_effect remove.yml, side_effect defaults.yml, destroy]
