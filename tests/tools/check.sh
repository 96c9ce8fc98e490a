#!/usr/bin/env bash
# Runs checks and tests in sections, and stops at the first section that fails.
#
#   check.sh lint CHECKS    static checks: fast, slow or scenarios
#   check.sh demo           the demo. It fails if it prints more lines than the variable MOST_LINES allows
#   check.sh test [AREAS]   the fast static checks, and the tests that are not marked as slow. AREAS: like write,change
#   check.sh slow [AREAS]   the playbook demo with the built collection, and the slow tests. The variable PART,
#                           such as 1/2, selects some of them
#
# The Makefile runs this script. It sets PATH, VENV and ANSIBLE_COLLECTIONS_PATH, and runs setup.sh first.
set -euo pipefail

what=${1:?usage: check.sh lint|demo|test|slow}
top=$(cd "$(dirname "$0")/../.." && pwd -P)
: "${VENV:?use make}" "${ANSIBLE_COLLECTIONS_PATH:?use make}"
cd "$top"

# shellcheck source=tests/tools/sections.sh
. tests/tools/sections.sh
work=$(mktemp -d)
trap 'end_sections "$?"; jobs -pr | xargs -r kill; rm -rf "$work"' EXIT

if [ "$what" != lint ] && [ "$(id -u)" != 0 ]; then
    printf 'The tests and the demo create network namespaces with iptables rules, which requires root.\n' >&2
    exit 1
fi

# ---- static checks ----

# Leaves mypy running. end_fast_checks waits for it.
begin_fast_checks() {
    section 'ruff: style and likely mistakes in Python files'
    ruff check --output-format concise .
    # Each check uses one core, so the longest one runs beside the others.
    # It checks the plugins by their names in the collection, which they use to import each other.
    (cd "$VENV/collections" && MYPYPATH=. exec mypy --config-file "$top/pyproject.toml" --cache-dir "$top/.mypy_cache" \
        -p ansible_collections.metal.nodenet.plugins) >"$work/mypy" 2>&1 &
    mypy_process=$!
    section 'role_docs.py, plugin_docs.py, findings_docs.py: the generated pages are up to date'
    for pages in role plugin findings; do python "tests/tools/${pages}_docs.py" --check; done
    section 'yamllint: style of YAML files'
    yamllint --strict .
}

end_fast_checks() {
    section 'mypy: types in plugins/'
    wait "$mypy_process" || { cat "$work/mypy"; exit 1; }
    cat "$work/mypy"
}

fast_checks() {
    begin_fast_checks
    end_fast_checks
}

# ansible-lint starts Ansible for each playbook, which would compile the collection each time. yamllint has already run.
lint_ansible() { PYTHONPATH=$top/tests/support/site ansible-lint --nocolor --skip-list yaml "$@"; }

slow_checks() {
    section 'vermin: code for nodes runs with Python 3.9'
    vermin -q --no-tips -t=3.9- --violations plugins/module_utils plugins/modules \
        playbooks/molecule/containers/files/packets.py playbooks/molecule/containers/files/rules.py
    section 'complexity.py: no new or grown function is above the complexity 15'
    python tests/tools/complexity.py
    section 'ansible-lint: playbooks, roles and metadata'
    lint_ansible --exclude molecule/ tests/
    section 'ansible-playbook: the syntax of the scenarios'
    mapfile -t playbooks < <(grep -l '^- name:' molecule/*/*.yml)
    ansible-playbook --syntax-check -i molecule/inventory "${playbooks[@]}"
    section 'ansible-test: sanity tests of the plugins'
    tests/tools/sanity.sh plugins
    section 'antsibull-docs: documentation of plugins and roles'
    antsibull-docs lint-collection-docs --plugin-docs --skip-rstcheck --validate-collection-refs=all \
        --disallow-unknown-collection-refs --check-extra-docs-refs .
    section 'mkdocs: the site of the manual'
    mkdocs build --strict --site-dir "$work/site"
    section 'antsibull-changelog: changelog fragments'
    antsibull-changelog lint
    section 'mutate.py: the faults of "make mutations" fit the code'
    python tests/tools/mutate.py --check
}

scenarios_checks() {
    section 'ansible-lint: the playbooks of scenarios and tests'
    lint_ansible --exclude playbooks/ roles/
}

# ---- the built collection ----

# Build the collection, and install it with its dependencies, but without this checkout, into $work/user.
install_collection() {
    ansible-galaxy collection build --output-path "$work" .
    if tar -tzf "$work"/*.tar.gz | grep -E '^(\.git|\.ci|\.venv|site)(/|$)|__pycache__'; then
        echo 'The collection must not contain these files. Add them to build_ignore in galaxy.yml.' >&2
        exit 1
    fi
    mkdir -p "$work/user/ansible_collections/kubernetes"
    cp -a "$VENV/collections/ansible_collections/kubernetes/core" "$work/user/ansible_collections/kubernetes"
    as_user ansible-galaxy collection install --offline -p "$work/user" "$work"/metal-nodenet-*.tar.gz
    as_user ansible-galaxy collection verify --offline metal.nodenet
}

# Run a command that finds the installed collection, not this checkout.
as_user() {
    (cd "$work" && ANSIBLE_COLLECTIONS_PATH=$work/user ANSIBLE_COLLECTIONS_SCAN_SYS_PATH=false "$@")
}

# ---- tests ----

# select_areas [AREAS]: sets the options of pytest. Without an area, all tests run
select_areas() {
    local names
    IFS=', ' read -ra names <<<"$*"
    [ "${#names[@]}" = 0 ] || python tests/tools/areas.py "${names[@]}"
    areas=("${names[@]/#/--area=}")
}

# run_pytest PROCESSES OPTION...: tests wait for the kernel now and then, so run more processes than there are cores.
# Their namespaces and files are in memory. That is faster, and leaves nothing behind.
run_pytest() {
    mkdir -p /run/netns
    install -d -m 700 /run/nodenet
    # shellcheck disable=SC2016  # for the inner shell
    TMPDIR=$work unshare --mount --propagation slave sh -ec 'mount -t tmpfs tmpfs "$TMPDIR"
        mount -t tmpfs -o mode=755 tmpfs /run/netns; mount -t tmpfs -o mode=700 tmpfs /run/nodenet; exec "$@"' sh \
        pytest -n "$1" --dist worksteal --durations 15 -o tmp_path_retention_policy=none "${areas[@]}" "${@:2}"
}

case $what in
    lint)
        for checks in "${@:2}"; do "${checks}_checks"; done
        ;;
    demo)
        demo=(unshare --mount --net --pid --fork --kill-child --mount-proc python tests/tools/demo/run.py)
        if [ -z "${MOST_LINES:-}" ]; then
            "${demo[@]}"
        else
            "${demo[@]}" 2>&1 | tee "$work/demo"
            [ "$(wc -l <"$work/demo")" -le "$MOST_LINES" ] || { echo "The demo has over $MOST_LINES lines." >&2; exit 1; }
        fi
        ;;
    test)
        select_areas "${@:2}"
        begin_fast_checks
        section 'pytest: unit tests'
        pytest -n "$(nproc)" --dist worksteal "${areas[@]}" -m 'not slow' tests/unit tests/conformance/render
        end_fast_checks
        # These fork for each run of a module, which is faster without the unit tests in memory.
        section 'pytest: the other tests that are not marked as slow'
        run_pytest $(($(nproc) + 1)) -m 'not slow' --ignore tests/unit --ignore tests/conformance/render tests
        ;;
    slow)
        select_areas "${@:2}"
        section 'the playbook demo, with the built and installed collection'
        install_collection
        ANSIBLE_CALLBACK_RESULT_FORMAT=yaml ANSIBLE_LOCALHOST_WARNING=false as_user ansible-playbook \
            -i "$work/user/ansible_collections/metal/nodenet/playbooks/demo_inventory.yml" metal.nodenet.demo
        section 'pytest: slow tests'
        run_pytest $(($(nproc) + 2)) -m slow --part "${PART:-1/1}" --ignore tests/unit --ignore tests/conformance/render tests
        [[ ${PART:-1/1} == 1/* ]] || exit 0
        section 'pytest: slow unit tests'
        # pytest exits with 5 if an area has none.
        run_pytest "$(nproc)" -m slow tests/unit tests/conformance/render || [ "$?" = 5 ]
        ;;
    *)
        printf 'unknown: %s\n' "$what" >&2
        exit 2
        ;;
esac
