#!/usr/bin/env bash
# Prints the path of a script that runs the nft of Debian 13.
set -euo pipefail

tools=$("$(dirname "$0")/debian_tools.sh" trixie)
echo "$tools/nft"
