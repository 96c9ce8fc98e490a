---
minor_changes:
  - Roles - a node needs less CPU time. With the iptables backend ``nft``, the modules of one execution list the rules
    again only after a change. The review of one module compares its traffic once.
  - General - the node agent starts faster, because it uses the bytecode that modules have left in
    ``/run/nodenet-code``.
