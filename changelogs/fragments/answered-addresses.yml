minor_changes:
  - Roles (review) - a run refuses to announce a floating IP for which a machine outside the run answers, or that two hosts would announce. A task of ``floating_ip`` refuses the first, too.
  - Roles (review) - the summary names a floating IP of the node's subnet for which nobody answers ARP or neighbour discovery.
  - Diagnosis (verify) - the new findings ``floating-ip-unanswered`` and ``floating-ip-only-routed`` name such an address. With ``floating-ip-contested`` and ``announcement-not-heard``, an audit fails if an announced address gets a second answer, or none. For this, nodes send ARP requests and neighbour solicitations.
