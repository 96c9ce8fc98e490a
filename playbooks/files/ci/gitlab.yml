---
# Tests each merge request with Molecule, and plans each merged change on the real nodes.
# docs/ci.md of metal.nodenet says how to set up the variables and the runners.

# Runs the code of a merge request. Give it nothing that reaches the cluster.
nodenet-molecule:
  # Select the same kind of pipeline as your other jobs: for branches or for merge requests. Otherwise a push starts
  # two pipelines, and only one of them decides whether the change can be merged.
  rules:
    - if: $CI_COMMIT_BRANCH
  tags: [nodenet-molecule]
  timeout: 30 minutes
  before_script:
    - |
      python3 -m venv .nodenet-ci
      .nodenet-ci/bin/pip install --quiet ansible molecule netaddr jmespath
      export ANSIBLE_COLLECTIONS_PATH="$PWD/.nodenet-ci/collections"
      .nodenet-ci/bin/ansible-galaxy collection install --no-deps --force -r requirements.yml
  script:
    - |
      export PATH="$PWD/.nodenet-ci/bin:$PATH" ANSIBLE_COLLECTIONS_PATH="$PWD/.nodenet-ci/collections"
      secrets=$(mktemp -d)
      trap 'rm -rf "$secrets"; sudo chown -R "$(id -u):$(id -g)" .' EXIT
      if [ -n "${NODENET_TEST_VAULT_PASSWORD:-}" ]; then
        printenv NODENET_TEST_VAULT_PASSWORD >"$secrets/test-vault"
        export ANSIBLE_VAULT_PASSWORD_FILE="$secrets/test-vault"
      fi
      sudo --preserve-env=ANSIBLE_COLLECTIONS_PATH,ANSIBLE_VAULT_PASSWORD_FILE env "PATH=$PATH" \
        molecule test -s nodenet --no-command-borders
  artifacts:
    when: always
    paths: [molecule/*/nodenet-junit.xml]
    reports:
      junit: molecule/*/nodenet-junit.xml

# Reads the real nodes, and changes no rules. Only this job gets the variables of the environment.
nodenet-plan:
  rules:
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH && $CI_COMMIT_REF_PROTECTED == "true"
  # Take no files from a runner that has run the code of merge requests.
  needs:
    - job: nodenet-molecule
      artifacts: false
  cache: []
  # The runner must be protected. Otherwise a merge request can ask for this tag, too.
  tags: [nodenet-cluster]
  environment:
    name: nodenet-cluster
    action: verify
  resource_group: nodenet-cluster
  timeout: 60 minutes
  variables:
    GIT_DEPTH: "0"
    ANSIBLE_INVENTORY: "inventory.yml"
  before_script:
    - |
      python3 -m venv .nodenet-ci
      .nodenet-ci/bin/pip install --quiet ansible kubernetes netaddr jmespath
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
      if [ -n "${NODENET_VAULT_PASSWORD:-}" ]; then
        printenv NODENET_VAULT_PASSWORD >"$secrets/vault"
        export ANSIBLE_VAULT_IDENTITY_LIST="$secrets/vault"
      fi
      if [ -n "${NODENET_SSH_KEY:-}" ]; then
        (umask 077 && printenv NODENET_SSH_KEY >"$secrets/ssh-key")
        export ANSIBLE_PRIVATE_KEY_FILE="$secrets/ssh-key"
      fi
      if [ -n "${NODENET_KUBECONFIG:-}" ]; then
        printenv NODENET_KUBECONFIG >"$secrets/kubeconfig"
        export KUBECONFIG="$secrets/kubeconfig"
      fi
      before=${NODENET_BEFORE_PUSH:-${CI_COMMIT_BEFORE_SHA:-}}
      before=$(git rev-parse --quiet --verify "$before^{commit}" 2>/dev/null) || before=HEAD^
      python3 - "$before..HEAD" >"$secrets/accept.yml" <<'EOF'
      import json, re, subprocess, sys

      # The trailers Accept-Loss of these commits name the losses that are intended. They stay text.
      log = subprocess.run(["git", "log", "--format=%B", sys.argv[1], "--"], capture_output=True).stdout
      trailers = re.findall(r"(?im)^Accept-Loss:(.*)$", log.decode(errors="replace"))
      subjects = [text.strip() for trailer in trailers for text in trailer.split(",") if text.strip()]
      entries = ", ".join("!unsafe " + json.dumps(subject) for subject in subjects)
      print("nodenet_accept: [" + entries + "]" if subjects else "{}")
      EOF
      ansible-playbook metal.nodenet.plan -e nodenet_dir=nodenet-reports -e "@$secrets/accept.yml"
  after_script:
    - if [ -f nodenet-reports/plan.md ]; then cat nodenet-reports/plan.md; fi
  artifacts:
    when: always
    access: developer
    paths: [nodenet-reports/plan.*]
    reports:
      junit: nodenet-reports/plan.xml
