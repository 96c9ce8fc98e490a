#!/usr/bin/env bash
# Runs benchmarks one after the other. Nothing else should run meanwhile. Their docstrings have the methods.
#
#   bench.sh [NAME ...]   names of files in tests/bench (default: all except follow_memory, which takes an hour, and
#                         batches, which needs other versions of iptables)
#
# The Makefile runs this script. It sets PATH and ANSIBLE_COLLECTIONS_PATH, and runs setup.sh first.
set -euo pipefail

cd "$(dirname "$0")/../.."
: "${ANSIBLE_COLLECTIONS_PATH:?use make}"
[ $# != 0 ] || set -- interfaces render kernel nftables busy_node floating_ips egress ingress own_pods pools blanks connections effects entries fleet preview apply daily_run builtin_iptables window_review loss_use trials rollout lost_controller verify exposure watch controller diagnosis files follow first_packet follow_cost limits

if [ "$(id -u)" != 0 ]; then
    printf 'The benchmarks create network namespaces with iptables rules, which requires root.\n' >&2
    exit 1
fi
printf '%s cores, %s, load %s, Debian %s, %s\n' "$(nproc)" "$(uname -sr)" "$(cut -d' ' -f1 /proc/loadavg)" \
    "$(cat /etc/debian_version 2>/dev/null || echo none)" "$(iptables-nft --version)"
for name in "$@"; do
    printf '\n=== %s\n' "$name"
    [ "$name" != controller ] || tests/tools/setup.sh lab
    python "tests/bench/$name.py"
done
