#!/usr/bin/env bash
# Unpacks nft, ipset and iptables of a Debian release, such as trixie, with their libraries.
# Prints a directory for PATH, with a script for each command. Delete its parent to get newer packages.
set -euo pipefail

release=$1
cache=${XDG_CACHE_HOME:-$HOME/.cache}/metal.nodenet/tools-$release
mkdir -p "$cache"/{lists,archives}/partial
cd "$cache"
exec 9>lock
flock --timeout 600 9

wrap() { # name of the command, program, its first argument
    printf '#!/bin/sh\nXTABLES_LIBDIR=%q exec %q --library-path %q %q %s "$@"\n' "$libraries/xtables" "$loader" \
        "$libraries:${loader%/*}" "$(find "$cache/root" -path "*/sbin/$2")" "${3:-}" >"new-bin/$1"
    chmod +x "new-bin/$1"
}

if [ ! -d bin ]; then
    echo "deb [target=Packages signed-by=/usr/share/keyrings/debian-archive-keyring.gpg]" \
        "${NODENET_DEBIAN_MIRROR:-http://deb.debian.org/debian} $release main" >sources.list
    apt=(apt-get -qq -o "Dir::Etc::SourceList=$cache/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::Cache=$cache"
        -o "Dir::State::Lists=$cache/lists" -o Dir::State::Status=/dev/null -o Debug::NoLocking=1
        -o Acquire::GzipIndexes=false -o Dir::Cache::pkgcache=pkgcache.bin -o Dir::Cache::srcpkgcache=srcpkgcache.bin)
    "${apt[@]}" update >&2
    "${apt[@]}" install --download-only --no-install-recommends nftables ipset iptables >&2
    for package in archives/*.deb; do dpkg -x "$package" root; done
    libraries=$(echo "$cache"/root/usr/lib/*-linux-gnu)
    loader=$(find "$cache/root" -path '*-linux-gnu/ld-linux*' -print -quit)
    mkdir -p new-bin
    wrap nft nft
    wrap ipset ipset
    for tool in iptables ip6tables; do
        for action in '' -save -restore; do
            wrap "$tool$action" xtables-nft-multi "$tool$action"
            wrap "$tool-nft$action" xtables-nft-multi "$tool$action"
            wrap "$tool-legacy$action" xtables-legacy-multi "$tool$action"
        done
    done
    mv new-bin bin
    rm -r lists/* ./*pkgcache.bin
fi
echo "$cache/bin"
