---
bugfixes:
  - >-
    Change windows - A trial starts in a pod whose connection the write changes. Before, a pod with its own SNAT rule
    could confirm a NAT address that cut off all other pods.
  - >-
    Change windows - A batch of several nodes is confirmed only by connections that were opened after its last node was
    written. Before, a fast node's own trial could confirm a batch whose slow node then broke the connection.
  - >-
    Roles (persistence) - Healing, the restore at boot and the follower no longer move a jump to Calico's chains above a
    rule that it followed after the last write or rollback, also after an upgrade of the node agent. Only a run does
    that.
  - >-
    Roles (review) - Rules that meet at most one source port in 1,000, such as a rule in the table raw for one node
    port, no longer make an entry of ``node_expect`` unknown.
