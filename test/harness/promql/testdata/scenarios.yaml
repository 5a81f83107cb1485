# Input for promtool. Each scenario has series that must fire an alert, and similar ones that must not.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
- name: lag is measured in time
  interval: 1m
  input_series:
  - {series: 'conclave_raft_last_index{job="idle"}', values: 7x5 8x20}
  - {series: 'conclave_raft_follower_lag_entries{job="idle", peer="lacks-one-write", member="1"}', values: 0x5 1x20}
  - {series: 'conclave_raft_follower_lag_entries{job="idle", peer="restarts", member="2"}', values: 0x5 1x3 0x16}
  - {series: 'conclave_raft_last_index{job="busy"}', values: 0+60000x25}
  - {series: 'conclave_raft_follower_lag_entries{job="busy", peer="keeps-up", member="1"}', values: 200x25}
  - {series: 'conclave_raft_follower_lag_entries{job="busy", peer="stuck", member="2"}', values: 0+60000x25}
  promql_expr_test:
  - expr: 'group by (peer) (max_over_time(ALERTS{alertname="ConclaveMemberLags", alertstate="firing"}[20m]))'
    eval_time: 20m
    exp_samples:
    - {labels: '{peer="lacks-one-write"}', value: 1}
    - {labels: '{peer="stuck"}', value: 1}
- name: a slow disk at 20 writes a day
  interval: 1m
  input_series:
  - {series: 'conclave_log_sync_seconds_bucket{pod="slow", le="0.0512"}', values: 0x359}
  - {series: 'conclave_log_sync_seconds_bucket{pod="slow", le="0.4096"}', values: 0x71 1x71 2x71 3x71 4x71}
  - {series: 'conclave_log_sync_seconds_bucket{pod="slow", le="+Inf"}', values: 0x71 1x71 2x71 3x71 4x71}
  - {series: 'conclave_log_sync_seconds_count{pod="slow"}', values: 0x71 1x71 2x71 3x71 4x71}
  - {series: 'conclave_log_sync_seconds_bucket{pod="fast", le="0.0512"}', values: 0x71 1x71 2x71 3x71 4x71}
  - {series: 'conclave_log_sync_seconds_bucket{pod="fast", le="0.4096"}', values: 0x71 1x71 2x71 3x71 4x71}
  - {series: 'conclave_log_sync_seconds_bucket{pod="fast", le="+Inf"}', values: 0x71 1x71 2x71 3x71 4x71}
  - {series: 'conclave_log_sync_seconds_count{pod="fast"}', values: 0x71 1x71 2x71 3x71 4x71}
  - {series: 'conclave_log_sync_seconds_bucket{pod="slow-once", le="0.0512"}', values: 0x143 1x71 2x71 3x71}
  - {series: 'conclave_log_sync_seconds_bucket{pod="slow-once", le="0.4096"}', values: 0x71 1x71 2x71 3x71 4x71}
  - {series: 'conclave_log_sync_seconds_bucket{pod="slow-once", le="+Inf"}', values: 0x71 1x71 2x71 3x71 4x71}
  - {series: 'conclave_log_sync_seconds_count{pod="slow-once"}', values: 0x71 1x71 2x71 3x71 4x71}
  - {series: 'conclave_log_sync_seconds_bucket{pod="busy-slow-tail", le="0.0512"}', values: 0+90x359}
  - {series: 'conclave_log_sync_seconds_bucket{pod="busy-slow-tail", le="0.4096"}', values: 0+100x359}
  - {series: 'conclave_log_sync_seconds_bucket{pod="busy-slow-tail", le="+Inf"}', values: 0+100x359}
  - {series: 'conclave_log_sync_seconds_count{pod="busy-slow-tail"}', values: 0+100x359}
  promql_expr_test:
  - expr: 'group by (pod) (max_over_time(ALERTS{alertname="ConclaveDiskSlow", alertstate="firing"}[6h]))'
    eval_time: 6h
    exp_samples:
    - {labels: '{pod="slow"}', value: 1}
    - {labels: '{pod="busy-slow-tail"}', value: 1}
- name: a stale member
  interval: 1m
  input_series:
  - {series: 'conclave_stale{pod="cut-off"}', values: 0 1x4}
  - {series: 'conclave_stale{pod="election"}', values: 0 1 0x3}
  promql_expr_test:
  - expr: 'group by (pod) (max_over_time(ALERTS{alertname="ConclaveMemberStale", alertstate="firing"}[3m]))'
    eval_time: 3m
    exp_samples:
    - {labels: '{pod="cut-off"}', value: 1}
- name: the share of server errors
  interval: 1m
  input_series:
  - {series: 'conclave_http_request_seconds_count{job="broken", status="200"}', values: 0+70x15}
  - {series: 'conclave_http_request_seconds_count{job="broken", status="503"}', values: 0+30x15}
  - {series: 'conclave_http_request_seconds_count{job="healthy", status="404"}', values: 0+99x15}
  - {series: 'conclave_http_request_seconds_count{job="healthy", status="503"}', values: 0+1x15}
  - {series: 'conclave_http_request_seconds_count{job="unused", status="503"}', values: 5x15}
  promql_expr_test:
  - expr: 'group by (job) (max_over_time(ALERTS{alertname="ConclaveRequestsFailing", alertstate="firing"}[10m]))'
    eval_time: 10m
    exp_samples:
    - {labels: '{job="broken"}', value: 1}
- name: a lost connection
  interval: 1m
  input_series:
  - {series: 'conclave_peer_connected{peer="expired"}', values: 1 0x15}
  - {series: 'conclave_peer_connected{peer="restarts"}', values: 1 0x3 1x11}
  promql_expr_test:
  - expr: 'group by (peer) (max_over_time(ALERTS{alertname="ConclavePeerDisconnected", alertstate="firing"}[15m]))'
    eval_time: 15m
    exp_samples:
    - {labels: '{peer="expired"}', value: 1}
- name: an expiring token gives one alert for its cluster
  interval: 1m
  input_series:
  - {series: 'conclave_tokens_expiring{job="due", pod="a"}', values: 1x5}
  - {series: 'conclave_tokens_expiring{job="due", pod="b"}', values: 1x5}
  - {series: 'conclave_tokens_expiring{job="rotated", pod="a"}', values: 1x2 0x2}
  promql_expr_test:
  - expr: 'count by (job) (ALERTS{alertname="ConclaveTokenExpires", alertstate="firing"})'
    eval_time: 5m
    exp_samples:
    - {labels: '{job="due"}', value: 1}
- name: refused requests alert if they last and are new
  interval: 1m
  input_series:
  - {series: 'conclave_access_decisions_total{job="lost-rule", decision="refused"}', values: 0x1499 1+2x30}
  - {series: 'conclave_access_decisions_total{job="young", decision="refused"}', values: _x1500 1+2x30}
  - {series: 'conclave_access_decisions_total{job="burst", decision="refused"}', values: 0x1509 500x20}
  - {series: 'conclave_access_decisions_total{job="as-always", decision="refused"}', values: 0+2x1530}
  promql_expr_test:
  - expr: 'group by (job) (max_over_time(ALERTS{alertname="ConclaveRequestsRefused", alertstate="firing"}[30m]))'
    eval_time: 1530m
    exp_samples:
    - {labels: '{job="lost-rule"}', value: 1}
    - {labels: '{job="young"}', value: 1}
