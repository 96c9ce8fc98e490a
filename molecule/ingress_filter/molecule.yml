---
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
    destroy: ../shared/destroy.yml
scenario:
  test_sequence: [destroy, create, prepare, check, converge, check, idempotence, verify,
                  side_effect, side_effect remove.yml, destroy]
