# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The systemd units that run the node agent."""

from __future__ import annotations

FILTER = "nodenet-filter.service"
RESTORE = "nodenet-restore.service"
HEAL_SERVICE = "nodenet-heal.service"
HEAL_TIMER = "nodenet-heal.timer"
#: The role ``follow`` writes this unit.
FOLLOW_SERVICE = "nodenet-follow.service"

#: The text of each unit, for ``str.format``. With ``env`` first, the SELinux policy of the Red Hat family treats the
#: agent as an ordinary service, and not as an init script.
UNIT_TEXTS = {
    FILTER: """\
# Written by the role metal.nodenet.persistence.
[Unit]
Description=Load this node's ingress filter before the network starts
ConditionPathExists={agent}
# cloud-init starts the network before sysinit.target, so this unit must not wait for that target.
DefaultDependencies=no
After={earlier_units}
Wants=network-pre.target
Before=network-pre.target shutdown.target
Conflicts=shutdown.target

[Service]
Type=oneshot
# The network starts after this time, and also after a failure.
TimeoutStartSec={filter_timeout}s
TimeoutStopSec=5s
SyslogIdentifier=nodenet
ExecStart=/usr/bin/env {command} restore-filter

[Install]
WantedBy=multi-user.target
""",
    RESTORE: """\
# Written by the role metal.nodenet.persistence.
[Unit]
Description=Restore this node's service and pod NAT rules from the last-applied configuration
ConditionPathExists={agent}
Wants=network-online.target
# Start after services that load or flush whole tables at boot, and before the kubelet starts pods.
After=network-online.target firewalld.service ufw.service nftables.service netfilter-persistent.service iptables.service
Before=kubelet.service
Before=k3s.service k3s-agent.service k3s-node.service
Before=rke2-server.service rke2-agent.service k0scontroller.service k0sworker.service
Before=snap.microk8s.daemon-kubelite.service

[Service]
Type=oneshot
TimeoutStartSec={timeout}s
TimeoutStopSec=10s
SyslogIdentifier=nodenet
ExecStart=/usr/bin/env {command} restore

[Install]
WantedBy=multi-user.target
""",
    HEAL_SERVICE: """\
# Written by the role metal.nodenet.persistence.
[Unit]
Description=Restore this node's service and pod NAT rules after a flush
ConditionPathExists={agent}
After=nodenet-restore.service
# With a short interval, systemd would otherwise refuse to start the unit.
StartLimitIntervalSec=0

[Service]
Type=oneshot
# The timer does not start the next check while this one runs.
TimeoutStartSec={timeout}s
TimeoutStopSec=10s
SyslogIdentifier=nodenet
ExecStart=/usr/bin/env {command} heal
# Log the messages of the agent, but not each start and stop of this unit (every {interval} seconds).
SyslogLevel=notice
LogLevelMax=notice
""",
    HEAL_TIMER: """\
# Written by the role metal.nodenet.persistence.
[Unit]
Description=Check every {interval} seconds whether this node's NAT rules were flushed

[Timer]
OnActiveSec={interval}s
OnUnitInactiveSec={interval}s
AccuracySec=1s

[Install]
WantedBy=timers.target
""",
}
