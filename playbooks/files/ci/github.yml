---
# Tests each pull request with Molecule, and plans each merged change on the real nodes.
# docs/ci.md of metal.nodenet says how to set up the secrets, the environment and the runner.
name: nodenet
"on":
  pull_request:
  merge_group:
  push:
    branches: [main, master]
  workflow_dispatch:
permissions:
  contents: read
jobs:
  # Runs the code of a pull request. Give it nothing that reaches the cluster.
  molecule:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0
      - name: Install Ansible and the collection
        run: |
          python3 -m venv .nodenet-ci
          .nodenet-ci/bin/pip install --quiet ansible molecule netaddr jmespath
          export ANSIBLE_COLLECTIONS_PATH="$PWD/.nodenet-ci/collections"
          .nodenet-ci/bin/ansible-galaxy collection install --no-deps --force -r requirements.yml
          export ANSIBLE_ROLES_PATH="$PWD/.nodenet-ci/roles"
          .nodenet-ci/bin/ansible-galaxy role install --force -r requirements.yml
      - name: Keep the image of the containers between runs
        uses: actions/cache@v5
        with:
          path: .nodenet-ci/image
          key: nodenet-image-${{ hashFiles('requirements.yml', 'molecule/*/packages') }}
      - name: Test the variables on containers
        env:
          NODENET_QUEUE_BASE: ${{ github.event.merge_group.base_ref }}
          NODENET_TEST_VAULT_PASSWORD: ${{ secrets.NODENET_TEST_VAULT_PASSWORD }}
        run: |
          export PATH="$PWD/.nodenet-ci/bin:$PATH" ANSIBLE_COLLECTIONS_PATH="$PWD/.nodenet-ci/collections"
          secrets=$(mktemp -d)
          trap 'rm -rf "$secrets"; sudo chown -R "$(id -u):$(id -g)" .' EXIT
          if [ -n "${NODENET_TEST_VAULT_PASSWORD:-}" ]; then
            printenv NODENET_TEST_VAULT_PASSWORD >"$secrets/test-vault"
            export ANSIBLE_VAULT_PASSWORD_FILE="$secrets/test-vault"
          fi
          export ANSIBLE_ROLES_PATH="$PWD/.nodenet-ci/roles"
          rm -f molecule/nodenet*/review.md molecule/nodenet*/review.html
          target=${GITHUB_BASE_REF:-${CI_MERGE_REQUEST_TARGET_BRANCH_NAME:-${CI_DEFAULT_BRANCH:-}}}
          case ${NODENET_QUEUE_BASE:-} in refs/heads/*) target=${NODENET_QUEUE_BASE#refs/heads/} ;; esac
          if [ -n "$target" ] && [ "$target" != "${CI_COMMIT_BRANCH:-}" ]; then
            export NODENET_BASE
            reference=refs/remotes/origin/$target
            # GitLab tells a branch pipeline only the project and the number of its merge request, as PROJECT!NUMBER.
            if [ -n "${CI_COMMIT_BRANCH:-}" ] && [ -n "${CI_OPEN_MERGE_REQUESTS:-}" ]; then
              request=${CI_OPEN_MERGE_REQUESTS%%,*}
              remote=$(git config remote.origin.url)
              # The request of a fork belongs to another project on the same server.
              if [ "${request%!*}" != "$CI_PROJECT_PATH" ]; then
                remote=${remote%"$CI_PROJECT_PATH"*}${request%!*}.git
              fi
              # GitLab renews this merge when it checks whether the request can be merged, not with each push.
              if ! GIT_TERMINAL_PROMPT=0 git fetch --quiet "$remote" "refs/merge-requests/${request##*!}/merge"; then
                echo "The target of $request is unknown, so the base is the branch $target." >&2
              elif [ "$(git rev-parse --quiet --verify FETCH_HEAD^2)" = "$(git rev-parse HEAD)" ]; then
                reference=FETCH_HEAD^
              elif git merge-base --is-ancestor FETCH_HEAD^ "$reference"; then
                echo "GitLab's merge of $request is of another commit, so the base is the branch $target." >&2
              else
                echo "The base is unknown. GitLab's merge of $request is of another commit, and not into $target." \
                  "Open the page of the request, resolve any conflicts, and run its newest job again." >&2
                exit 1
              fi
            fi
            if ! NODENET_BASE=$(git merge-base HEAD "$reference"); then
              echo "The base is unknown. The checkout needs the whole history, and the branch $target." >&2
              exit 1
            fi
            # Only the base finds the roles in this directory. If one is missing, the scenario says so.
            if ! git diff --quiet "$NODENET_BASE" -- requirements.yml &&
              git show "$NODENET_BASE:./requirements.yml" >"$secrets/requirements.yml"; then
              ANSIBLE_ROLES_PATH="$ANSIBLE_ROLES_PATH/.base" \
                ansible-galaxy role install --force --ignore-errors -r "$secrets/requirements.yml" || true
            fi
          fi
          ansible=ANSIBLE_COLLECTIONS_PATH,ANSIBLE_ROLES_PATH,ANSIBLE_VAULT_PASSWORD_FILE
          mkdir -p .nodenet-ci/image
          image=NODENET_BASE_IMAGE,NODENET_DEBIAN_RELEASE,NODENET_DEBIAN_MIRROR
          set -o pipefail
          sudo --preserve-env="NODENET_BASE,$ansible,$image" env "PATH=$PATH" \
            molecule test -s nodenet --no-command-borders 2>&1 | tee molecule/nodenet.log
      - name: Show the review in the summary
        if: always()
        run: |
          for file in molecule/*/review.md; do if [ -f "$file" ]; then cat "$file"; fi; done >>"$GITHUB_STEP_SUMMARY"

      - name: Publish the review
        if: always()
        uses: actions/upload-artifact@v6
        with:
          name: review
          path: molecule/*/review.*
          if-no-files-found: ignore

      - name: Publish the test results
        if: always()
        uses: actions/upload-artifact@v6
        with:
          name: molecule
          path: molecule/*/nodenet-junit.xml

      - name: Publish the log
        if: always()
        uses: actions/upload-artifact@v6
        with:
          name: log
          path: molecule/nodenet.log

  # Reads the real nodes, and changes no rules. Only this job gets the secrets of the environment.
  plan:
    if: >-
      github.event_name != 'pull_request'
      && github.ref == format('refs/heads/{0}', github.event.repository.default_branch)
    needs: molecule
    # A pull request can ask for any label, so only a runner group keeps it off this runner. Limit the group to the
    # workflow OWNER/REPOSITORY/.github/workflows/nodenet.yml@refs/heads/DEFAULT_BRANCH before you add a runner.
    runs-on:
      group: nodenet-cluster
    environment: nodenet-cluster
    # It has no concurrency group: GitHub cancels a waiting job of a group, and no job would judge that push.
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0
      - name: Install Ansible and the collection
        run: |
          python3 -m venv .nodenet-ci
          .nodenet-ci/bin/pip install --quiet ansible kubernetes netaddr jmespath
          export ANSIBLE_COLLECTIONS_PATH="$PWD/.nodenet-ci/collections"
          .nodenet-ci/bin/ansible-galaxy collection install --no-deps --force -r requirements.yml
      - name: Plan
        env:
          ANSIBLE_INVENTORY: "inventory.yml"
          NODENET_BEFORE_PUSH: ${{ github.event.before }}
          NODENET_TEST_VAULT_PASSWORD: ${{ secrets.NODENET_TEST_VAULT_PASSWORD }}
          NODENET_VAULT_PASSWORD: ${{ secrets.NODENET_VAULT_PASSWORD }}
          NODENET_SSH_KEY: ${{ secrets.NODENET_SSH_KEY }}
          NODENET_KUBECONFIG: ${{ secrets.NODENET_KUBECONFIG }}
        run: |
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
          cat >"$secrets/accept.py" <<'EOF'
          import json, re, subprocess, sys

          # The trailers Accept-Loss of these commits name the losses that are intended. They stay text.
          log = subprocess.run(["git", "log", "--format=%B", sys.argv[1], "--"], capture_output=True).stdout
          trailers = re.findall(r"(?im)^[ \t]*Accept-Loss:(.*)$", log.decode(errors="replace"))
          names = [text.strip() for trailer in trailers for text in trailer.split(",") if text.strip()]
          if sys.argv[2:]:
              head, earlier = (json.load(open(path))["verdict"] for path in sys.argv[2:])
              subjects = {name: name.partition("@")[0] for name in head["accept"] + earlier["accept"]}
              rulings = {(harm["subject"], harm["ruling"]) for harm in head["harms"]}
              accepted = {subject for subject, _ in rulings if (subject, "refused") not in rulings}
              refused = {subjects[name] for name in head["accept"]} - accepted
              older = [name for name in earlier["accept"] if subjects[name] in refused]
              if not older:
                  sys.exit("The commit before this push has none of the refused losses.")
              print("Planning again. The commit before this push already has these losses:", *older,
                    "If one matches no loss, the push has replaced it by another.", sep="\n", file=sys.stderr)
              # This list replaces nodenet_accept of the inventory, so it repeats what that has accepted.
              names += older + [name for name in head["accept"] if subjects[name] in accepted]
          entries = ", ".join("!unsafe " + json.dumps(name) for name in names)
          print("nodenet_accept: [" + entries + "]" if names else "{}")
          EOF
          plan() { ansible-playbook metal.nodenet.plan -e nodenet_dir=nodenet-reports -e "@$secrets/accept.yml"; }
          rm -f nodenet-reports/plan.json
          python3 "$secrets/accept.py" "$before..HEAD" >"$secrets/accept.yml"
          if ! plan; then
            # The job refuses only the losses that the push adds. Others wait for the change window.
            python3 -c 'import json, sys; sys.exit(not json.load(sys.stdin)["verdict"]["refused"])' \
              2>/dev/null <nodenet-reports/plan.json || exit 1
            echo "Planning the commit before this push, to see which of these losses are new."
            (
              git clone --quiet --shared --no-checkout . "$secrets/earlier" && cd "$secrets/earlier" &&
                git checkout --quiet --detach "$before" &&
                ansible-playbook metal.nodenet.plan -e "nodenet_dir='$secrets/reports'"
            ) >"$secrets/earlier.log" 2>&1 || true
            if [ ! -f "$secrets/reports/plan.json" ]; then
              tail -n 20 "$secrets/earlier.log"
              echo "The commit before this push cannot be planned, so all losses count as new."
              exit 1
            fi
            python3 "$secrets/accept.py" "$before..HEAD" nodenet-reports/plan.json "$secrets/reports/plan.json" \
              >"$secrets/accept.yml" || exit 1
            plan
          fi
      - name: Show the plan in the summary
        if: always()
        run: |
          if [ -f nodenet-reports/plan.md ]; then cat nodenet-reports/plan.md >>"$GITHUB_STEP_SUMMARY"; fi
      - name: Publish the plan
        if: always()
        uses: actions/upload-artifact@v6
        with:
          name: plan
          path: nodenet-reports/plan.*
