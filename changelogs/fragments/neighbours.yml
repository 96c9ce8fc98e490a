---
minor_changes:
  - >-
    Follow - It raises ``nf_conntrack_max`` as kube-proxy does, and takes the section ``conntrack`` of kube-proxy's
    configuration from the export. ``follow_conntrack`` overrides that.
  - >-
    General - The manual has tested settings for firewalld and ufw.
bugfixes:
  - >-
    Follow - After the handover and a reboot, a large server had a quarter of kube-proxy's table of connections.
  - >-
    Roles (review) - ``bridge-nf-call-iptables`` could cut off the node's virtual machines without a loss in the review.
  - >-
    Roles (review) - A Service could take a port from a container of Docker or from a host port without a loss.
  - >-
    Roles (review) - A pod of the node counted as reached although a routing rule sent its packets into a VPN.
