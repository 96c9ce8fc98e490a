---
# Shows what the manifests of each pull request would do to traffic. docs/preview.md of metal.nodenet describes it.

name: nodenet-preview
"on":
  pull_request:
permissions:
  contents: read
jobs:
  # Runs the code of a pull request. It reads only files of the repository. Give it nothing that reaches the cluster.
  preview:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Install Ansible and the collection
        run: |
          python3 -m venv .nodenet-ci
          .nodenet-ci/bin/pip install --quiet ansible netaddr jmespath
          export ANSIBLE_COLLECTIONS_PATH="$PWD/.nodenet-ci/collections"
          .nodenet-ci/bin/ansible-galaxy collection install --no-deps --force -r requirements.yml
      - name: Preview the manifests
        env:
          ANSIBLE_INVENTORY: "inventory.yml"
          NODENET_VARIABLES: "{}"
        run: |
          export PATH="$PWD/.nodenet-ci/bin:$PATH" ANSIBLE_COLLECTIONS_PATH="$PWD/.nodenet-ci/collections"
          secrets=$(mktemp -d)
          trap 'rm -rf "$secrets"' EXIT
          if [ -n "${NODENET_TEST_VAULT_PASSWORD:-}" ]; then
            printenv NODENET_TEST_VAULT_PASSWORD >"$secrets/test-vault"
            export ANSIBLE_VAULT_PASSWORD_FILE="$secrets/test-vault"
          fi
          ansible-playbook metal.nodenet.plan -e nodenet_dir=nodenet-preview -e nodenet_access=none \
            -e "$NODENET_VARIABLES"
      - name: Show the preview in the summary
        if: always()
        run: |
          if [ -f nodenet-preview/plan.md ]; then cat nodenet-preview/plan.md >>"$GITHUB_STEP_SUMMARY"; fi
      - name: Publish the preview
        if: always()
        uses: actions/upload-artifact@v6
        with:
          name: preview
          path: nodenet-preview/plan.*
