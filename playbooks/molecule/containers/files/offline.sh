#!/bin/sh
# Runs a command without a network and without ssh, which needs no network to use a shared session (ControlMaster).
#
#   offline.sh COMMAND [ARGUMENT...]
#
# scp and others call ssh by its full path, so the file itself is covered. Only the command sees that mount.
# shellcheck disable=SC2016  # for the inner shell
exec unshare --net --mount --propagation slave sh -efc '
    IFS=:
    folders=$PATH:/usr/bin
    for folder in $folders; do
        if [ -f "$folder/ssh" ]; then mount --bind "$0" "$folder/ssh"; fi
    done
    exec "$@"' "$(dirname "$0")/refuse_ssh.sh" "$@"
