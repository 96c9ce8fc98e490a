#!/usr/bin/env bash
# Runs scenarios from molecule/, continues after failures, and prints a summary.
#
#   molecule.sh [SCENARIO ...]   default: all scenarios
#
#   NODENET_DEBIAN_RELEASE       Debian releases of the nodes: bullseye, bookworm (default), trixie
#   NODENET_BACKEND              backends of iptables: nft (default), legacy
#   NODENET_DATAPLANE            dataplanes of Calico: iptables (default), nftables
#   NODENET_STEPS                the commands of Molecule, such as "converge verify". Default: the whole sequence
#
# Each variable may name several values. The Makefile runs this script and sets PATH and ANSIBLE_COLLECTIONS_PATH.
set -euo pipefail

top=$(cd "$(dirname "$0")/../.." && pwd -P)
cd "$top"
: "${ANSIBLE_COLLECTIONS_PATH:?use make}"
export MOLECULE_COMMAND_BORDERS=false
# Each start of Ansible would compile the collection again.
export PYTHONPATH=$top/tests/support/site${PYTHONPATH:+:$PYTHONPATH}

if [ "$(id -u)" != 0 ]; then
    printf 'The scenarios start containers and connect their networks, which requires root.\n' >&2
    exit 1
fi
# Only the scenarios of the Calico modules select a dataplane. Another one would pass without testing nftables.
runs_on() { [ "$2" = iptables ] || grep -qrs calico_dataplane "molecule/$1"; }
dataplanes=${NODENET_DATAPLANE:-iptables}
for dataplane in $dataplanes; do
    if [ "$dataplane" != iptables ] && [ "$dataplane" != nftables ]; then
        printf 'DATAPLANE is iptables or nftables, not %s.\n' "$dataplane" >&2
        exit 2
    fi
    for scenario in "$@"; do
        if ! runs_on "$scenario" "$dataplane"; then
            printf 'The scenario %s does not run with DATAPLANE=%s.\n' "$scenario" "$dataplane" >&2
            exit 2
        fi
    done
done
if [ $# = 0 ]; then
    for file in molecule/*/molecule.yml; do
        scenario=$(basename "$(dirname "$file")")
        # "default" runs another scenario
        [ "$scenario" = default ] || set -- "$@" "$scenario"
    done
fi

run_scenario() {
    if [ -z "${NODENET_STEPS:-}" ]; then
        molecule test --scenario-name "$1"
        return
    fi
    local step code=0
    for step in destroy $NODENET_STEPS; do
        molecule "$step" --scenario-name "$1" || { code=1; break; }
    done
    molecule destroy --scenario-name "$1" && return "$code"
}

# shellcheck source=tests/tools/sections.sh
. tests/tools/sections.sh
trap 'end_sections "$?"' EXIT
failed=0
for release in ${NODENET_DEBIAN_RELEASE:-bookworm}; do
    # The scenarios do this too, but hide its messages.
    section "the image of $release"
    playbooks/molecule/containers/image/build.sh "$release" >/dev/null
    for backend in ${NODENET_BACKEND:-nft}; do
        for dataplane in $dataplanes; do
            for scenario in "$@"; do
                runs_on "$scenario" "$dataplane" || continue
                title="$scenario on $release with $backend"
                [ "$dataplane" = iptables ] || title+=", Calico on $dataplane"
                section "$title"
                if ! NODENET_DEBIAN_RELEASE=$release NODENET_BACKEND=$backend NODENET_DATAPLANE=$dataplane \
                    run_scenario "$scenario"; then
                    # shellcheck disable=SC2034  # for sections.sh
                    section_result=FAILED
                    failed=1
                fi
            done
        done
    done
done
close_section
exit "$failed"
