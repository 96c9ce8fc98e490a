---
bugfixes:
  - Change windows - It is a loss if a floating IP or a Service takes an address and port that another one still has,
    or if a new floating IP has the address of another node.
  - Change windows - In nftables mode, a review sees that an external IP on the node's address replaces a node port.
  - Change windows - A change of ``ipMode`` from ``VIP`` to ``Proxy`` is no loss if the Service has a node port. An
    expectation with ``frontend=load_balancer`` then checks that port.
  - Change windows - A line below a pool states only effects that the traces have found.
  - Change windows - For an expectation, a pod in the network of its node is found again if only an endpoint names it.
