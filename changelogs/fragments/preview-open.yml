---
minor_changes:
  - Change windows - a preview gives each changed kind or field that can affect traffic, and whose effect it cannot
    compute, a line with a warning. ``nodenet_refuse=unknown`` fails on these. Harmless objects are only counted.
  - Change windows - a preview shows as losses the removal of a pool with pods, the end of its tunnel without BGP, the
    inputs on which Felix crashes in nftables, and a service range with host bits.
  - Change windows - ``plan.md`` stays below the 1 MiB that GitHub shows, and says what was cut.
  - Diagnosis - the finding ``bgp-configuration-ignored`` names a service range with host bits.
bugfixes:
  - Change windows - in a preview, a new FelixConfiguration is the youngest one, and gets ``nftablesMode=Auto``.
  - Change windows - an interface filter for masquerading is a loss only if a route to other hosts has an interface that
    it does not match. If the routes were not read, its effect is ``unknown``.
  - Change windows - a preview no longer refuses the deletion of a pool in which no Pod has an address.
breaking_changes:
  - Modules - like Felix, ``service_loop_block`` ignores a whole BGPConfiguration if one of its ranges has host bits. It
    then removes all blocks, with a warning. Write each range with the first address of its network. The option
    ``cidrs`` still drops host bits.
  - Change windows - a preview fails on an IPPool of ``crd.projectcalico.org/v1`` whose ``cidr`` or ``blockSize``
    changes, and on a pool with both ``ipipMode`` and ``vxlanMode``, because the API server rejects these.
  - Change windows - ``nodenet_refuse=unknown`` also fails a preview with a change that is not evaluated.
