---
# For a strategy in which hosts overtake each other.
- name: Write without a guard
  metal.nodenet._change_step:
    step: write_alone
