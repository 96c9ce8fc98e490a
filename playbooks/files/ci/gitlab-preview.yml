---
# Shows what the manifests of each merge request would do to traffic. docs/preview.md of metal.nodenet describes it.

# Runs the code of a merge request. It reads only files of the repository. Give it nothing that reaches the cluster.
nodenet-preview:
  # Select the same kind of pipeline as your other jobs: for branches or for merge requests.
  rules:
    - if: $CI_COMMIT_BRANCH
  needs: []
  tags: [nodenet-molecule]
  timeout: 30 minutes
  variables:
    ANSIBLE_INVENTORY: "inventory.yml"
    NODENET_VARIABLES: "{}"
  before_script:
    - |
      python3 -m venv .nodenet-ci
      .nodenet-ci/bin/pip install --quiet ansible netaddr jmespath
      export ANSIBLE_COLLECTIONS_PATH="$PWD/.nodenet-ci/collections"
      .nodenet-ci/bin/ansible-galaxy collection install --no-deps --force -r requirements.yml
  script:
    - |
      export PATH="$PWD/.nodenet-ci/bin:$PATH" ANSIBLE_COLLECTIONS_PATH="$PWD/.nodenet-ci/collections"
      secrets=$(mktemp -d)
      trap 'rm -rf "$secrets"' EXIT
      if [ -n "${NODENET_TEST_VAULT_PASSWORD:-}" ]; then
        printenv NODENET_TEST_VAULT_PASSWORD >"$secrets/test-vault"
        export ANSIBLE_VAULT_PASSWORD_FILE="$secrets/test-vault"
      fi
      ansible-playbook metal.nodenet.plan -e nodenet_dir=nodenet-preview -e nodenet_access=none \
        -e "$NODENET_VARIABLES"
  after_script:
    - if [ -f nodenet-preview/plan.md ]; then cat nodenet-preview/plan.md; fi
  artifacts:
    when: always
    access: developer
    paths: [nodenet-preview/plan.*]
    reports:
      junit: nodenet-preview/plan.xml
