---
- name: Check options and credentials
  metal.nodenet._follow_configuration:
    kubeconfig: "{{ follow_kubeconfig }}"
    context: "{{ follow_context }}"
    token: "{{ follow_token }}"
    check_credentials: "{{ follow_check_credentials }}"
    servers: "{{ follow_servers }}"
    min_sync_period: "{{ follow_min_sync_period }}"
    sync_period: "{{ follow_sync_period }}"
    max_service_loss_percent: "{{ follow_max_service_loss_percent }}"
    loss_confirmation_period: "{{ follow_loss_confirmation_period }}"
    conntrack_timeouts: "{{ follow_conntrack_timeouts }}"
    conntrack: "{{ follow_conntrack }}"
    healthz_bind_address: "{{ follow_healthz_bind_address }}"
    metrics_bind_address: "{{ follow_metrics_bind_address }}"
    directory: "{{ follow_directory }}"
  register: follow_checked
