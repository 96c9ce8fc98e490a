---
bugfixes:
  - >-
    Modules - each ipset is created in a revision that ipset 7.10 can read, also by a rollback and by the node agent.
    With ipset 7.17, ``cali40this-host`` had revision 6 of ``hash:ip``, and Felix before 3.30.6 and 3.31.3 then panicked
    at each start.
  - >-
    Modules - the Calico modules write no IPv6 chains and sets on a node whose Felix has IPv6 switched off in its
    environment, also after Felix has stopped, and with ``remember`` after a reboot.
  - >-
    Modules - ``floating_ip`` deletes the UDP flows to a floating IP that began before its rules existed. Their packets
    never reached the pod.
security_fixes:
  - >-
    Input - ``insecure-skip-tls-verify`` in a kubeconfig switches verification off only if it is the boolean ``true``.
    Any text did that, also ``"false"`` and ``n``.
breaking_changes:
  - >-
    Input - a kubeconfig fails if ``insecure-skip-tls-verify`` or ``provideClusterInfo`` is no boolean, such as
    ``"false"``, ``"true"``, ``y`` or ``1``. Write ``true`` or ``false`` without quotes. ``n`` now means false. It also
    fails if ``certificate-authority``, ``certificate-authority-data``, ``tls-server-name``, ``proxy-url`` or ``as`` is
    ``false``, ``0``, ``[]`` or ``{}``, which counted as not set.
  - >-
    Input - with ``ca_cert`` in the option ``api`` or in the environment, the server is verified although the kubeconfig
    has ``insecure-skip-tls-verify: true``. Set ``validate_certs: false`` to keep the old behaviour.
  - >-
    Change windows - a probe whose ``validate_certs`` is no boolean fails before any write. Null means true.
  - >-
    Modules - the first run of ``calico_host_ips`` replaces sets of revision 6 with a swap, so it reports a change, and
    until then an audit warns. Run it before you start Felix again. It leaves the sets of a running Felix. Where
    a stopped Felix has left its chains in the same family, it needs ``takeover: true``. The repair is not part of
    ``plan_sha256``, so earlier plans stay valid.
  - >-
    Modules - if Felix has left its chains only in IPv4, and neither a pool nor the task has an IPv6 address, the Calico
    modules detect ``families: [ipv4]``. Set ``families: [ipv4, ipv6]`` to get the IPv6 chains anyway. Those that an
    earlier release wrote stay. Remove them with ``state: absent`` and ``families: [ipv6]``.
  - >-
    Modules - ``floating_ip`` also reads the connection-tracking table when it only adds floating IPs, and deletes
    untranslated UDP flows to them. ``conntrack_cleanup: false`` switches that off.
