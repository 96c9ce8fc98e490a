#!/usr/bin/env bash
# Unpacks the nft of Debian 13 with its libraries, and prints the path of a script that runs it.
set -euo pipefail

cache=${XDG_CACHE_HOME:-$HOME/.cache}/metal.nodenet/nft-trixie
if [ ! -x "$cache/nft" ]; then
    mkdir -p "$cache/lists/partial"
    cd "$cache"
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg]" \
        "${NODENET_DEBIAN_MIRROR:-http://deb.debian.org/debian} trixie main" >sources.list
    apt=(apt-get -qq -o "Dir::Etc::SourceList=$cache/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::Cache=$cache"
        -o "Dir::State::Lists=$cache/lists" -o Dir::State::Status=/dev/null)
    "${apt[@]}" update >&2
    "${apt[@]}" download nftables libnftables1 libnftnl11 libmnl0 libxtables12 libjansson4 libgmp10 libedit2 libbsd0 \
        libmd0 libtinfo6 libc6 >&2
    for package in *.deb; do dpkg -x "$package" .; done
    libraries=$(echo "$cache"/usr/lib/*-linux-gnu)
    printf '#!/bin/sh\nexec %q/ld-linux* --library-path %q %q "$@"\n' "$libraries" "$libraries" "$cache/usr/sbin/nft" >nft
    chmod +x nft
fi
echo "$cache/nft"
