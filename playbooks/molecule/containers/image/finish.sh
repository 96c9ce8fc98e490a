#!/bin/sh
# Configures the image of the test nodes. build.sh runs this inside the image after the Debian packages are installed.
set -eu

# /proc/sys is read-only in a container. Nodes set network sysctls, also at boot, so make /proc/sys/net writable: it
# belongs to the container's own network namespace. The rest belongs to the machine and stays read-only.
cat >/etc/systemd/system/own-proc-sys-net.service <<'UNIT'
[Unit]
Description=Make the network sysctls of this container writable
DefaultDependencies=no
Before=systemd-sysctl.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/mount --bind /proc/sys/net /proc/sys/net
ExecStart=/bin/mount -o remount,bind,rw /proc/sys/net
[Install]
WantedBy=sysinit.target
UNIT
mkdir -p /etc/systemd/system/sysinit.target.wants
ln -sf ../own-proc-sys-net.service /etc/systemd/system/sysinit.target.wants/

# The scenario connects the container some time after it starts. Delay network-online.target until then, as a slow switch
# does on a real node.
cat >/etc/systemd/system/wait-for-network.service <<'UNIT'
[Unit]
Description=Wait until the scenario has connected this container
DefaultDependencies=no
Before=network-online.target
[Service]
Type=oneshot
RemainAfterExit=yes
TimeoutStartSec=60
ExecStart=/bin/sh -c 'until [ -e /run/network-ready ]; do sleep 0.1; done'
UNIT
mkdir -p /etc/systemd/system/network-online.target.wants
ln -sf ../wait-for-network.service /etc/systemd/system/network-online.target.wants/

# These would delay the start, and nobody logs in.
systemctl --quiet mask console-getty.service getty.target systemd-logind.service
rm -rf /var/lib/apt/lists/* /var/cache/apt/archives/*.deb
