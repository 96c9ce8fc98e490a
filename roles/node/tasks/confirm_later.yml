---
# If the controller is lost now, this node rolls back, and leaves the address to the confirmed one.
- name: Confirm a node whose floating IP has moved to another one
  metal.nodenet._change_step:
    step: confirm
  when: fleet_turn.confirmation == fleet_round
