#!/bin/sh
# offline.sh puts this in place of ssh.
echo "ssh: the Molecule scenario never connects to other machines. Give this task the tag molecule-notest" >&2
exit 255
