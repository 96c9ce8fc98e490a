---
# Shows what the manifests of each pull request would do to traffic. docs/preview.md of metal.nodenet describes it.

name: nodenet-preview
"on":
  pull_request:
  merge_group:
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
          fetch-depth: 0
      - name: Install Ansible and the collection
        run: |
          python3 -m venv .nodenet-ci
          .nodenet-ci/bin/pip install --quiet ansible netaddr jmespath
          export ANSIBLE_COLLECTIONS_PATH="$PWD/.nodenet-ci/collections"
          .nodenet-ci/bin/ansible-galaxy collection install --no-deps --force -r requirements.yml
      - name: Preview the manifests
        env:
          ANSIBLE_INVENTORY: "inventory.yml"
          NODENET_QUEUE_BASE: ${{ github.event.merge_group.base_ref }}
          NODENET_VARIABLES: "{}"
          # Prints the manifests, if they need rendering. It runs in each directory of nodenet_proposed.
          NODENET_COMMAND: ""
        run: |
          export PATH="$PWD/.nodenet-ci/bin:$PATH" ANSIBLE_COLLECTIONS_PATH="$PWD/.nodenet-ci/collections"
          secrets=$(mktemp -d)
          trap 'rm -rf "$secrets" .nodenet-job' EXIT
          if [ -n "${NODENET_TEST_VAULT_PASSWORD:-}" ]; then
            printenv NODENET_TEST_VAULT_PASSWORD >"$secrets/test-vault"
            export ANSIBLE_VAULT_PASSWORD_FILE="$secrets/test-vault"
          fi
          rm -rf .nodenet-job nodenet-preview/plan.*
          mkdir .nodenet-job
          target=${GITHUB_BASE_REF:-${CI_MERGE_REQUEST_TARGET_BRANCH_NAME:-${CI_DEFAULT_BRANCH:-}}}
          case ${NODENET_QUEUE_BASE:-} in refs/heads/*) target=${NODENET_QUEUE_BASE#refs/heads/} ;; esac
          if [ -n "$target" ]; then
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
            if ! base=$(git merge-base HEAD "$reference"); then
              echo "The base is unknown. The checkout needs the whole history, and the branch $target." >&2
              exit 1
            fi
            git worktree add --quiet --force --detach .nodenet-job/base "$base"
          fi
          python3 - <<'EOF'
          import json, os, subprocess, sys
          from urllib.parse import quote

          def manifests(side, path):
              source = f".nodenet-job/base/{path}" if side == "base" else path
              if not (command := os.environ.get("NODENET_COMMAND")):
                  return source
              with open(f".nodenet-job/{side}-{quote(path).replace('/', '+')}.yml", "wb") as output:
                  if path in in_base and not os.path.lexists(source):
                      return output.name
                  if not os.path.isdir(source) or subprocess.call(["bash", "-eo", "pipefail", "-c", command],
                                                                  cwd=source, stdout=output):
                      sys.exit(f"NODENET_COMMAND cannot render the directory {path} of the {side}.")
              return output.name

          paths = json.loads(os.environ["NODENET_VARIABLES"]).get("nodenet_proposed") or []
          paths = paths.split(",") if isinstance(paths, str) else paths
          in_base = [path for path in paths if os.path.exists(f".nodenet-job/base/{path}")]
          for path in sorted({*paths} - {*in_base}):
              print(f"{path} has no base, so all its manifests are compared with the cluster.")
          with open(".nodenet-job/sides.json", "w") as sides:
              json.dump({"nodenet_proposed": [manifests("head", path) for path in paths],
                         "nodenet_proposed_base": [manifests("base", path) for path in in_base]}, sides)
          EOF
          python3 - "${base:-HEAD}..HEAD" >"$secrets/accept.yml" <<'EOF'
          import json, re, subprocess, sys

          # The trailers Accept-Loss of these commits name the losses that are intended. They stay text.
          log = subprocess.run(["git", "log", "--format=%B", sys.argv[1], "--"], capture_output=True).stdout
          trailers = re.findall(r"(?im)^[ \t]*Accept-Loss:(.*)$", log.decode(errors="replace"))
          subjects = [text.strip() for trailer in trailers for text in trailer.split(",") if text.strip()]
          entries = ", ".join("!unsafe " + json.dumps(subject) for subject in subjects)
          print("nodenet_accept: [" + entries + "]" if subjects else "{}")
          EOF
          ansible-playbook metal.nodenet.plan -e nodenet_dir=nodenet-preview -e nodenet_access=none \
            -e "$NODENET_VARIABLES" -e @.nodenet-job/sides.json -e "@$secrets/accept.yml"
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
