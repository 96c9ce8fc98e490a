#!/usr/bin/env bash
# Moves all fragments into the version that galaxy.yml names, and generates CHANGELOG.md.
# Of earlier versions, only the upgrade steps stay.
# If that version is already released, raise it in galaxy.yml first.
set -euo pipefail

cd "$(dirname "$0")/.."
export PATH=${VENV:-$PWD/.venv}/bin:$PATH
# The cache would hide new plugins from the next run, and yamllint rejects it.
trap 'rm -f changelogs/.plugin-cache.yaml' EXIT
antsibull-changelog release --update-existing --reload-plugins
python tests/tools/changelog.py
antsibull-changelog generate
