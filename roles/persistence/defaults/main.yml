---
persistence_state: present
persistence_units: auto
persistence_heal: true
persistence_heal_interval: 30
persistence_timeout: 600
persistence_python: ""
persistence_unit_dir: /etc/systemd/system
