---
nodenet_hosts: node-3
