---
follow_state: present
follow_kubeconfig: "{{ lookup('ansible.builtin.env', 'KUBECONFIG') or '~/.kube/config' }}"
follow_context: ""
follow_token: ""
follow_check_credentials: true
follow_servers: []
follow_min_sync_period: 1
follow_sync_period: 30
follow_max_service_loss_percent: 50
follow_loss_confirmation_period: 60
follow_conntrack_timeouts: {}
follow_conntrack: {}
follow_healthz_bind_address: 0.0.0.0:10256
follow_metrics_bind_address: 127.0.0.1:10249
follow_state_dir: /var/lib/nodenet
follow_python: ""
follow_service_manager: systemd
follow_unit_dir: /etc/systemd/system
