#!/usr/bin/env bash
# Tests the collection with other versions than those of this machine.
#
#   versions.sh [STEP...]   default: all steps
#   versions.sh --list      prints the steps
#
#   short        the oldest and the newest supported ansible-core. Runs a few plays that need Ansible's private names
#   oldest       the oldest supported ansible-core. Runs the demo, and tests of the playbooks, roles and modules
#   libraries    urllib3 in the version of Debian 12. Runs the tests of the way to the API server
#   controller   the newest ansible-core, with the Python of Debian 13. Runs unit tests and tests of plugins with
#                ansible-playbook, in a container without network access. Then builds an execution environment, and
#                runs the demo in it
#   node         the oldest supported Python and iptables, those of Debian 11. Runs the scenario kube_nat
#   readme       the README's "make demo" and "make test", with a clone of HEAD in a new Debian 13. See new_debian.sh
#   sanity-2.N   the tests of "ansible-test sanity" of this ansible-core
#
# An ansible-core is supported if it has a file in tests/sanity.
# The Makefile runs this script. It sets PATH, VENV and ANSIBLE_COLLECTIONS_PATH, and runs setup.sh first.
set -euo pipefail

top=$(cd "$(dirname "$0")/../.." && pwd -P)
mapfile -t supported < <(printf '%s\n' "$top"/tests/sanity/ignore-*.txt | sed 's/.*ignore-//; s/.txt$//' | sort -V)
all_steps=(short oldest libraries controller node readme "${supported[@]/#/sanity-}")
if [ "${1:-}" = --list ]; then
    printf '%s\n' "${all_steps[@]}"
    exit 0
fi

: "${VENV:?use make}"
# All supported versions of ansible-core run on it.
controller_python=3.13.16
controller=trixie
node=bullseye
packages=$VENV/$controller
environment=localhost/nodenet-environment:$controller
mounted=/collections/ansible_collections/metal/nodenet

# shellcheck source=tests/tools/sections.sh
. "$top/tests/tools/sections.sh"

# use_ansible VERSION: puts a virtual environment with this ansible-core first in PATH. Call it in a subshell.
use_ansible() {
    local folder=$VENV/controllers/$1 python
    if [ ! -e "$folder/.complete" ]; then
        python=$(cd "$top/tests" &&
            python -c "from live.binaries import binary; print(binary('python3', '$controller_python'))")
        "$python" -m venv --clear "$folder"
        "$folder/bin/python" -m pip install --no-compile --quiet --disable-pip-version-check "ansible-core==$1.*" \
            netaddr jmespath pytest pytest-timeout hypothesis markdown-it-py
        echo "$VENV/collections" >"$folder/lib/python${controller_python%.*}/site-packages/metal_nodenet.pth"
        touch "$folder/.complete"
    fi
    PATH=$folder/bin:$PATH
    ansible --version | sed -n 1p
}

# A change window, an audit, the roles, the time limit, the selection by tags, and the refusal when Ansible exits.
test_short() (
    use_ansible "$1"
    cd "$top/tests/integration"
    pytest -q -m 'not slow' change/window/test_fleet_apply.py change/playbooks/test_playbook_tags.py \
        diagnose/audit/test_fleet_verify.py write/roles/test_roles.py
    pytest -q -m slow change/playbooks/test_masked_secrets.py \
        change/window/test_fleet_stuck.py::test_each_playbook_has_the_limit \
        change/review/test_role_review.py::test_a_last_batch_that_never_reaches_the_role_hides_no_loss
)

test_sanity() (
    use_ansible "$1"
    "$top/tests/tools/sanity.sh"
)

# Only a selection, because all tests of playbooks would take too long.
test_oldest_ansible() (
    PYTHONPATH=$(python "$top/tests/tools/other_ansible.py" "${supported[0]}")
    export PYTHONPATH
    "$top/tests/tools/check.sh" demo
    cd "$top/tests/integration"
    pytest -q -n 2 --dist worksteal ../unit/plugin_utils/change/role/test_settings.py change/window/test_fleet_ci.py \
        change/input/test_inventory.py \
        change/window/test_fleet_apply.py::test_plan_apply_roll_back_and_remove \
        change/window/test_fleet_apply.py::test_probes_run_on_the_node_or_the_controller \
        diagnose/explain/test_explain.py::test_the_playbook_reads_each_node_on_its_own_host_and_evaluates_no_comment \
        diagnose/audit/test_fleet_readiness.py \
        write/roles/test_roles.py::test_prerequisites_set_and_keep_the_sysctls \
        follow/test_follow_role.py::test_without_systemd_the_suggested_command_works \
        change/ci/test_molecule_guards.py::test_the_users_variables_apply_except_those_that_lead_to_real_machines
)

test_oldest_libraries() {
    local libraries=$VENV/oldest-libraries
    python -m pip install --quiet --disable-pip-version-check --no-deps --upgrade --target "$libraries" urllib3==1.26.12
    PYTHONPATH=$libraries pytest -q "$top/tests/live/test_api_access.py" "$top/tests/integration/change/input/test_api_limits.py"
}

# Run a shell command in a container with this checkout, read-only, and the Python packages.
in_container() {
    CONTAINERS_CONF=${image[1]} podman run --rm --privileged --network none --workdir "$mounted" \
        --volume "$top:$mounted:ro" --volume "$packages:/packages:ro" \
        --env PYTHONPATH=/packages:/collections --env ANSIBLE_COLLECTIONS_PATH=/collections --env LC_ALL=C.UTF-8 \
        --env PYTHONDONTWRITEBYTECODE=1 --env HYPOTHESIS_STORAGE_DIRECTORY=/tmp/hypothesis \
        "${image[0]}" sh -c "$1"
}

# Install the newest packages for the container's Python. pip runs on this machine, which has network access. It would
# compare the packages' requirements with this machine's Python, so it must ignore them.
install_packages() {
    local version
    version=$(in_container 'python3 -c "import sys; print(\"%d.%d\" % sys.version_info[:2])"')
    rm -rf "$packages"
    mkdir -p "$packages"
    python -m pip install --quiet --disable-pip-version-check --upgrade --target "$packages" \
        --python-version "$version" --only-binary :all: --ignore-requires-python \
        ansible-core netaddr jmespath pytest pytest-timeout pytest-xdist hypothesis PyYAML markdown-it-py
}

# Build an execution environment with the collection. Its dependencies come from $VENV, not from a Galaxy server.
build_environment() {
    local context
    context=$(mktemp -d)
    mkdir -p "$context/collections/ansible_collections"
    cp -a "$VENV"/collections/ansible_collections/{ansible,kubernetes} "$context/collections/ansible_collections"
    ansible-galaxy collection build --output-path "$context" "$top"
    mv "$context"/metal-nodenet-*.tar.gz "$context/collections/metal-nodenet.tar.gz"
    cp "$top/tests/tools/execution-environment.yml" "$context"
    # Without layers, podman neither uses nor keeps the results of single steps, such as an older ansible-core.
    CONTAINERS_CONF=${image[1]} ansible-builder build --container-runtime podman --tag "$environment" \
        --file "$context/execution-environment.yml" --context "$context/context" \
        --build-arg "EE_BASE_IMAGE=${image[0]}" --extra-build-cli-args="--layers=false --network host \
            --volume /etc/ssl/certs/ca-certificates.crt:/run/certificates.crt:ro"
    rm -rf "$context"
}

test_controller() {
    mkdir -p "$packages"
    # two lines, see build.sh
    mapfile -t image < <("$top/playbooks/molecule/containers/image/build.sh" "$controller")
    [ "${#image[@]}" = 2 ]
    section "the newest ansible-core on Debian $controller"
    install_packages
    in_container 'python3 -m ansible playbook --version'
    section 'pytest: unit tests, and tests of plugins with ansible-playbook'
    in_container 'python3 -m pytest -p no:cacheprovider -q -n 2 tests/unit/plugin_utils tests/unit/connection \
        tests/unit/filter tests/unit/cluster \
        tests/integration/write/execution/test_ansible.py::test_a_task_sends_a_compressed_yaml_file_and_leaves_no_temporary_file \
        tests/integration/write/execution/test_netns_connection.py \
        tests/integration/diagnose/audit/test_fleet_verify.py::test_a_failed_node_hides_no_result'
    section 'ansible-builder: an execution environment'
    build_environment
    section 'the demo, in the execution environment'
    CONTAINERS_CONF=${image[1]} podman run --rm --privileged --user 0 --network none \
        --env ANSIBLE_CALLBACK_RESULT_FORMAT=yaml --env ANSIBLE_LOCALHOST_WARNING=false "$environment" \
        ansible-runner run /tmp/demo --playbook metal.nodenet.demo \
        --inventory /usr/share/ansible/collections/ansible_collections/metal/nodenet/playbooks/demo_inventory.yml
    podman image rm "$environment"
}

[ $# != 0 ] || set -- "${all_steps[@]}"
for step; do
    if [[ " ${all_steps[*]} " != *" $step "* ]]; then
        echo "STEPS can have ${all_steps[*]}, but not $step." >&2
        exit 2
    fi
done
trap 'end_sections "$?"' EXIT
for step; do
    case $step in
        short)
            for version in "${supported[0]}" "${supported[-1]}"; do
                section "a few plays with ansible-core $version"
                test_short "$version"
            done
            ;;
        oldest)
            section 'the oldest ansible-core'
            test_oldest_ansible
            ;;
        libraries)
            section 'the oldest libraries'
            test_oldest_libraries
            ;;
        controller) test_controller ;;
        node)
            section "a node with Debian $node"
            NODENET_DEBIAN_RELEASE=$node "$top/tests/tools/molecule.sh" kube_nat
            ;;
        readme)
            section "a new Debian $controller"
            "$top/tests/tools/new_debian.sh" create "$controller"
            for target in demo test; do
                section "make $target on Debian $controller"
                "$top/tests/tools/new_debian.sh" run make "$target"
            done
            ;;
        sanity-*)
            section "ansible-test: all sanity tests of ansible-core ${step#sanity-}"
            test_sanity "${step#sanity-}"
            ;;
    esac
done
