#!/usr/bin/env bash
# Builds the container image of the test nodes, unless it exists. Prints two lines: the name of the image, and the path
# of the containers.conf that podman needs on this machine (empty if podman runs containers with its own settings).
#
#   build.sh RELEASE [PACKAGES]   RELEASE: bullseye, bookworm or trixie
#                                 PACKAGES: file with the names of additional Debian packages
#
# The image starts from docker.io/library/debian. If the registry does not answer, debootstrap makes the image from
# Debian packages instead.
#
#   NODENET_BASE_IMAGE            another image to start from
#   NODENET_DEBIAN_MIRROR         where debootstrap gets the packages (default: http://deb.debian.org/debian)
#   NODENET_IMAGE_CACHE           a directory that keeps the image for machines that are new in each run
set -euo pipefail

release=${1:?usage: build.sh RELEASE [PACKAGES]}
list=${2:-}
here=$(cd "$(dirname "$0")" && pwd -P)
packages=$(tr '\n' ' ' <"$here/packages")
base=${NODENET_BASE_IMAGE:-docker.io/library/debian:$release}
content=$(cat "$here/packages" "$here/finish.sh" "$here/Containerfile" | sha256sum | cut -c1-12)
image=localhost/nodenet-node:$release-$content${NODENET_BASE_IMAGE:+-$(sha256sum <<<"$base" | cut -c1-6)}

say() { printf 'image of the test nodes: %s\n' "$1" >&2; }
die() { printf '%s\n' "$@" >&2; exit 1; }

# install PACKAGE: a Debian package with a command of the same name, unless the command exists
install() {
    if command -v "$1" >/dev/null; then return; fi
    command -v apt-get >/dev/null || die "Install $1 and try again."
    say "installing the Debian package $1"
    { apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-install-recommends "$1"; } >&2
}

# choose_settings IMAGE: exports CONTAINERS_CONF if podman cannot run a container with its own settings
choose_settings() {
    local run=(podman run --rm --network none "$1" true) error
    if ! error=$("${run[@]}" 2>&1 >/dev/null); then
        install runc
        export CONTAINERS_CONF=$here/containers.conf
        "${run[@]}" >/dev/null ||
            die "podman cannot run a container, not even with $CONTAINERS_CONF. Its error with its own settings:" "$error"
    fi
}

# add_packages BASE PACKAGES IMAGE
add_packages() {
    podman build --network host --build-arg "BASE=$1" --build-arg "PACKAGES=$2" --tag "$3" "$here" >&2
}

# Prints each twentieth line of debootstrap. It has about 600.
progress() {
    local line count=0
    while IFS= read -r line; do
        if ((count++ % 20 == 0)); then say "${line#I: }"; fi
    done
}

archive_of() { printf '%s/%s.tar' "$NODENET_IMAGE_CACHE" "${1##*:}"; }

# has_image IMAGE: it exists, or can be loaded from the cache. A damaged archive counts as none.
has_image() {
    if ! podman image exists "$1"; then
        [ -n "${NODENET_IMAGE_CACHE:-}" ] && [ -f "$(archive_of "$1")" ] && say "loading it from $(archive_of "$1")" &&
            podman load --quiet --input "$(archive_of "$1")" >&2 && podman image exists "$1"
    fi
}

keep_image() {
    [ -n "${NODENET_IMAGE_CACHE:-}" ] || return 0
    mkdir -p "$NODENET_IMAGE_CACHE"
    podman save --quiet "$1" >"$(archive_of "$1")"
}

pull_base() {
    if podman image exists "$base"; then return; fi
    # "podman pull" tries for minutes to reach a registry, so ask for something small first
    timeout 15 podman manifest inspect "$base" >/dev/null 2>&1 && podman pull "$base" >&2
}

build_from_packages() {
    local root
    root=$(mktemp -d)
    # shellcheck disable=SC2064  # the present value of root
    trap "rm -rf '$root' '$root.log'" EXIT
    chmod 755 "$root"
    # shellcheck disable=SC2086  # no third argument without a mirror
    debootstrap --variant=minbase --include="$(tr ' ' , <<<"${packages% }")" "$release" "$root" \
        ${NODENET_DEBIAN_MIRROR:-} 2>&1 | tee "$root.log" | progress ||
        die "debootstrap failed:" "$(tail -n 20 "$root.log")"
    chroot "$root" sh -s <"$here/finish.sh" >&2
    tar -C "$root" --numeric-owner -cf - . | podman import --quiet --change CMD=/sbin/init - "$image" >/dev/null
}

[ "$(id -u)" = 0 ] || die "The scenarios create network namespaces and connect containers, which requires root."
# Two scenarios that start at the same time must not build the image twice.
exec 9>/run/lock/nodenet-image
flock 9
if ! has_image "$image"; then
    if pull_base; then
        say "building it from $base"
        choose_settings "$base"
        add_packages "$base" "$packages" "$image"
    elif [ -n "${NODENET_BASE_IMAGE:-}" ]; then
        die "Cannot pull NODENET_BASE_IMAGE=$base."
    else
        say "no answer from the registry for $base, building it from Debian packages (about 2 minutes)"
        install debootstrap
        build_from_packages
    fi
    keep_image "$image"
fi
[ -n "${CONTAINERS_CONF:-}" ] || choose_settings "$image"
if [ -n "$list" ]; then
    extended=$image-$(sha256sum <"$list" | cut -c1-6)
    if ! has_image "$extended"; then
        add_packages "$image" "$(tr '\n' ' ' <"$list")" "$extended"
        keep_image "$extended"
    fi
    image=$extended
fi
printf '%s\n%s\n' "$image" "${CONTAINERS_CONF:-}"
