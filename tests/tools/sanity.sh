#!/usr/bin/env bash
# Runs all tests of "ansible-test sanity" on this checkout.
#
#   sanity.sh [OPTION...]   all files. The options are those of ansible-test
#   sanity.sh plugins       the plugins and the metadata, without the tests that repeat another check of make lint
#
# ansible-test requires a git repository whose path ends in ansible_collections/metal/nodenet, so the script creates a
# copy with the files that git tracks or would add. $VENV/ansible-test keeps the virtual environments of the tests.
#
# check.sh and versions.sh run this script. The Makefile sets PATH and VENV.
set -euo pipefail

top=$(cd "$(dirname "$0")/../.." && pwd -P)
: "${VENV:?use make}"
copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
collection=$copy/ansible_collections/metal/nodenet

# ansible-test creates virtual environments without pip, and then downloads a script that installs pip. Put a script into
# its cache that uses the pip that Python includes, so that it works without access to that server.
provide_pip() {
    local cache=$HOME/.ansible/test/cache version
    version=$(python -c 'import inspect, re; from ansible_test._internal.python_requirements import get_venv_packages
print(re.search(r"pip=.([\d.]+)", inspect.getsource(get_venv_packages))[1].replace(".", "_"))')
    mkdir -p "$cache"
    printf 'import ensurepip\n\nensurepip.bootstrap()\n' >"$cache/get_pip_$version.py"
}

mkdir -p "$collection"
cd "$top"
git ls-files --cached --others --exclude-standard -z | while IFS= read -r -d '' file; do
    # git still lists files that are deleted but not committed
    [ ! -e "$file" ] || printf '%s\0' "$file"
done | xargs -0 cp --parents -P -t "$collection"
cd "$collection"
git init --quiet
git add --all

export HOME=$VENV/ansible-test
export ANSIBLE_COLLECTIONS_PATH=$copy
provide_pip
version=$(python -c 'import sys; print("%d.%d" % sys.version_info[:2])')
# Without the command, ansible-test would skip its shellcheck test.
command -v shellcheck >/dev/null || { echo 'shellcheck is not installed' >&2; exit 1; }
sanity=(ansible-test sanity --color no --requirements --python "$version")
if [ "${1:-}" = plugins ]; then
    mapfile -t files < <(git ls-files ':(glob)plugins/*/*.py' ':(exclude,glob)plugins/*_utils/*.py' meta)
    # ruff and mypy cover the first two, and antsibull-docs the others. Each would install its own packages.
    "${sanity[@]}" --skip-test={pep8,pylint,ansible-doc,yamllint} "${files[@]}"
else
    "${sanity[@]}" "$@"
fi
