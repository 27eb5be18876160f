# promtool test rules docs/monitoring/alerts.test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
  - interval: 1m
    input_series:
      - series: 'up{job="manifest", instance="a"}'
        values: "1x3 0x20"
      - series: 'manifest_raft_has_leader{instance="a"}'
        values: "1x3 0x20"
      - series: 'manifest_needs_attention{instance="a"}'
        values: "0x3 1x20"
      - series: 'manifest_expiries_total{instance="a", to="removed"}'
        values: "0x17 40x20"
      - series: 'manifest_heartbeat_success_rate{instance="a"}'
        values: "0.5x30"
      - series: 'manifest_http_requests_total{instance="a", status="401"}'
        values: "0+6x30"
      - series: 'manifest_grpc_requests_total{instance="c", code="16"}'
        values: "0+6x30"
      - series: 'manifest_clock_offset_seconds{instance="a"}'
        values: "-9x30"
      - series: 'manifest_disk_free_bytes{instance="a"}'
        values: "1000000x30"
      - series: 'manifest_registered_instances{instance="a"}'
        values: "60x30"
      - series: 'manifest_max_instances{instance="a"}'
        values: "100x30"
      - series: 'manifest_storage_write_duration_seconds_bucket{instance="a", le="0.1"}'
        values: "0x30"
      - series: 'manifest_storage_write_duration_seconds_bucket{instance="a", le="0.5"}'
        values: "0+60x30"
      - series: 'manifest_storage_write_duration_seconds_bucket{instance="a", le="+Inf"}'
        values: "0+60x30"
      # Nothing is wrong with this one.
      - series: 'up{job="manifest", instance="b"}'
        values: "1x30"
      - series: 'manifest_raft_has_leader{instance="b"}'
        values: "1x30"
      - series: 'manifest_needs_attention{instance="b"}'
        values: "0x18 1 0x20"
      # A few instances crashed.
      - series: 'manifest_expiries_total{instance="b", to="removed"}'
        values: "7x17 17x20"
      - series: 'manifest_registered_instances{instance="b"}'
        values: "60x17 50x20"
      # Somebody tried some tokens.
      - series: 'manifest_http_requests_total{instance="b", status="401"}'
        values: "5x18 15x20"
      - series: 'manifest_heartbeat_success_rate{instance="b"}'
        values: "1x30"
      - series: 'manifest_disk_free_bytes{instance="b"}'
        values: "1000000000x30"
      - series: 'manifest_clock_offset_seconds{instance="b"}'
        values: "0.1x30"
    promql_expr_test:
      # Instances whose heartbeats fail are removed after a minute.
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing", alertname=~".*(HeartbeatsFail|TokenRejected)"})
        eval_time: 3m
        exp_samples:
          - labels: '{alertname="ManifestHeartbeatsFail", instance="a"}'
            value: 1
          - labels: '{alertname="ManifestTokenRejected", instance="a"}'
            value: 1
          - labels: '{alertname="ManifestTokenRejected", instance="c"}'
            value: 1
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="ManifestMemberDown", instance="a"}'
            value: 1
          - labels: '{alertname="ManifestNoLeader", instance="a"}'
            value: 1
          - labels: '{alertname="ManifestNeedsAttention", instance="a"}'
            value: 1
          - labels: '{alertname="ManifestInstancesRemoved", instance="a"}'
            value: 1
          - labels: '{alertname="ManifestSlowDisk", instance="a"}'
            value: 1
          - labels: '{alertname="ManifestDiskAlmostFull", instance="a"}'
            value: 1
          - labels: '{alertname="ManifestHeartbeatsFail", instance="a"}'
            value: 1
          - labels: '{alertname="ManifestTokenRejected", instance="a"}'
            value: 1
          - labels: '{alertname="ManifestTokenRejected", instance="c"}'
            value: 1
          - labels: '{alertname="ManifestClockIsWrong", instance="a"}'
            value: 1
          - labels: '{alertname="ManifestAlmostFull", instance="a"}'
            value: 1

  - interval: 1m
    input_series:
      # All members of one of two clusters stop.
      - series: 'up{job="manifest", cluster="east", instance="a"}'
        values: "1x3 0x20"
      - series: 'up{job="manifest", cluster="east", instance="b"}'
        values: "1x3 0x20"
      - series: 'manifest_raft_has_leader{job="manifest", cluster="east", instance="a"}'
        values: "1x3 stale"
      - series: 'manifest_raft_has_leader{job="manifest", cluster="east", instance="b"}'
        values: "1x3 stale"
      # Of the other one, one was removed, and one crashes every other minute. It is never away for long.
      - series: 'up{job="manifest", cluster="west", instance="removed"}'
        values: "0x30"
      - series: 'up{job="manifest", cluster="west", instance="d"}'
        values: "1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1"
      - series: 'process_start_time_seconds{job="manifest", cluster="west", instance="d"}'
        values: "1 _ 120 _ 240 _ 360 _ 480 _ 600 _ 720 _ 840"
      # This one gets a new version and a new secret.
      - series: 'up{job="manifest", cluster="west", instance="e"}'
        values: "1x30"
      - series: 'process_start_time_seconds{job="manifest", cluster="west", instance="e"}'
        values: "1 60 120 180x20"
    promql_expr_test:
      - expr: count by (alertname, cluster, instance, severity) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - labels: '{alertname="ManifestDown", cluster="east", severity="critical"}'
            value: 1
          - labels: '{alertname="ManifestMemberDown", cluster="east", instance="a", severity="warning"}'
            value: 1
          - labels: '{alertname="ManifestMemberDown", cluster="east", instance="b", severity="warning"}'
            value: 1
          - labels: '{alertname="ManifestMemberDown", cluster="west", instance="removed", severity="warning"}'
            value: 1
          - labels: '{alertname="ManifestMemberRestarts", cluster="west", instance="d", severity="warning"}'
            value: 1

  - interval: 15s
    input_series:
      # Two of 10,000 instances crash. Then a member is replaced, and starts with an empty data directory.
      - series: 'manifest_expiries_total{job="manifest", instance="a", to="removed"}'
        values: "0x15 2x4 _x3 0x40"
      - series: 'manifest_registered_instances{job="manifest", instance="a"}'
        values: "10000x15 9998x4 _x3 0x8 9998x30"
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples: []

  - interval: 1m
    input_series:
      - series: 'manifest_backup_age_seconds{instance="on-time"}'
        values: "3000+60x10 0+60x20"
      - series: 'manifest_backup_age_seconds{instance="late"}'
        values: "7000+60x30"
      - series: 'manifest_backup_age_seconds{instance="never"}'
        values: "Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf"
      - series: 'manifest_backup_age_seconds{instance="no-schedule"}'
        values: "NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN"
      - series: 'manifest_backup_interval_seconds{instance="on-time"}'
        values: "3600x30"
      - series: 'manifest_backup_interval_seconds{instance="late"}'
        values: "3600x30"
      - series: 'manifest_backup_interval_seconds{instance="never"}'
        values: "3600x30"
      - series: 'manifest_backup_interval_seconds{instance="no-schedule"}'
        values: "NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN"
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - labels: '{alertname="ManifestBackupMissing", instance="late"}'
            value: 1
          - labels: '{alertname="ManifestBackupMissing", instance="never"}'
            value: 1

  - interval: 1m
    input_series:
      - series: 'manifest_lease_clock_slow_since_seconds{job="manifest", instance="a"}'
        values: "0 0 90x3 0x5"
      - series: 'manifest_lease_clock_slow_since_seconds{job="manifest", instance="b"}'
        values: "0 0 90x3 0x5"
      - series: 'manifest_expiry_held_since_seconds{job="manifest", instance="a"}'
        values: "0 0 0 150x2 0x5"
      - series: 'manifest_mass_silence_since_seconds{job="manifest", instance="a"}'
        values: "0x4 290 0x5"
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - labels: '{alertname="ManifestLeaseClockSlow"}'
            value: 1
          - labels: '{alertname="ManifestMassSilence"}'
            value: 1
          - labels: '{alertname="ManifestExpiryHeld"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples: []

  - interval: 1m
    input_series:
      # A token lacks a right.
      - series: 'manifest_access_denied_total{instance="a", error="forbidden"}'
        values: "0+6x10"
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertstate="firing", alertname="ManifestTokenRejected"})
        eval_time: 4m
        exp_samples:
          - labels: '{instance="a"}'
            value: 1

  - interval: 1m
    input_series:
      # This certificate expires after 10 minutes, and then the scrapes fail.
      - series: 'manifest_certificate_expires_at_seconds{job="tls", instance="a"}'
        values: "600x10 stale"
      - series: 'manifest_certificate_expiring{job="tls", instance="a"}'
        values: "1x10 stale"
      - series: 'up{job="tls", instance="a"}'
        values: "1x10 0x20"
      # This certificate is short-lived, and is renewed in time.
      - series: 'manifest_certificate_expires_at_seconds{job="tls", instance="b"}'
        values: "600x5 3000x25"
      - series: 'manifest_certificate_expiring{job="tls", instance="b"}'
        values: "0x30"
      # This member has no TLS.
      - series: 'manifest_certificate_expires_at_seconds{job="tls", instance="c"}'
        values: "NaN NaN NaN NaN NaN NaN"
      - series: 'manifest_tokens_expiring{job="tls", instance="a"}'
        values: "2x6 0x20"
      - series: 'manifest_tokens_expiring{job="tls", instance="b"}'
        values: "2x6 0x20"
      - series: 'manifest_jwt_issuers_without_keys{job="tls", instance="b"}'
        values: "1x6 0x20"
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - labels: '{alertname="ManifestCertificateExpiresSoon", instance="a"}'
            value: 1
          - labels: '{alertname="ManifestTokenExpires"}'
            value: 1
          - labels: '{alertname="ManifestIssuerWithoutKeys", instance="b"}'
            value: 1
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - labels: '{alertname="ManifestCertificateExpired", instance="a"}'
            value: 1

  - interval: 1m
    input_series:
      # Each instance is close to one quota, except `roomy`.
      - series: 'manifest_stored_keys{instance="stored_keys"}'
        values: "81x10"
      - series: 'manifest_max_keys{instance="stored_keys"}'
        values: "100x10"
      - series: 'manifest_stored_key_bytes{instance="stored_key_bytes"}'
        values: "81x10"
      - series: 'manifest_max_key_bytes{instance="stored_key_bytes"}'
        values: "100x10"
      - series: 'manifest_consul_sessions{instance="consul_sessions"}'
        values: "81x10"
      - series: 'manifest_max_consul_sessions{instance="consul_sessions"}'
        values: "100x10"
      - series: 'manifest_consul_session_bytes{instance="consul_session_bytes"}'
        values: "81x10"
      - series: 'manifest_max_lease_bytes{instance="consul_session_bytes"}'
        values: "100x10"
      - series: 'manifest_lock_claims{instance="lock_claims"}'
        values: "81x10"
      - series: 'manifest_max_lock_claims{instance="lock_claims"}'
        values: "100x10"
      - series: 'manifest_lock_claim_bytes{instance="lock_claim_bytes"}'
        values: "81x10"
      - series: 'manifest_max_lease_bytes{instance="lock_claim_bytes"}'
        values: "100x10"
      - series: 'manifest_stored_keys{instance="roomy"}'
        values: "79x10"
      - series: 'manifest_max_keys{instance="roomy"}'
        values: "100x10"
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertstate="firing", alertname="ManifestKeysOrLocksAlmostFull"})
        eval_time: 6m
        exp_samples:
          - labels: '{instance="stored_keys"}'
            value: 1
          - labels: '{instance="stored_key_bytes"}'
            value: 1
          - labels: '{instance="consul_sessions"}'
            value: 1
          - labels: '{instance="consul_session_bytes"}'
            value: 1
          - labels: '{instance="lock_claims"}'
            value: 1
          - labels: '{instance="lock_claim_bytes"}'
            value: 1

  # The source "late" is behind, and "restored" is stale although it is young. Two members report "late".
  - interval: 1m
    input_series:
      - series: 'manifest_source_instances{instance="a", source="late"}'
        values: "5x10"
      - series: 'manifest_source_age_seconds{instance="a", source="late"}'
        values: "200x10"
      - series: 'manifest_source_unknown_after_seconds{instance="a", source="late"}'
        values: "600x10"
      - series: 'manifest_source_stale{instance="a", source="late"}'
        values: "0x10"
      - series: 'manifest_source_instances{instance="b", source="late"}'
        values: "5x10"
      - series: 'manifest_source_age_seconds{instance="b", source="late"}'
        values: "200x10"
      - series: 'manifest_source_unknown_after_seconds{instance="b", source="late"}'
        values: "600x10"
      - series: 'manifest_source_stale{instance="b", source="late"}'
        values: "0x10"
      - series: 'manifest_source_instances{instance="a", source="restored"}'
        values: "5x10"
      - series: 'manifest_source_age_seconds{instance="a", source="restored"}'
        values: "1x10"
      - series: 'manifest_source_unknown_after_seconds{instance="a", source="restored"}'
        values: "600x10"
      - series: 'manifest_source_stale{instance="a", source="restored"}'
        values: "1x10"
      - series: 'manifest_source_instances{instance="a", source="current"}'
        values: "5x10"
      - series: 'manifest_source_age_seconds{instance="a", source="current"}'
        values: "3x10"
      - series: 'manifest_source_unknown_after_seconds{instance="a", source="current"}'
        values: "600x10"
      - series: 'manifest_source_stale{instance="a", source="current"}'
        values: "0x10"
      - series: 'manifest_source_instances{instance="a", source="empty"}'
        values: "0x10"
      - series: 'manifest_source_age_seconds{instance="a", source="empty"}'
        values: "900x10"
      - series: 'manifest_source_unknown_after_seconds{instance="a", source="empty"}'
        values: "600x10"
      - series: 'manifest_source_stale{instance="a", source="empty"}'
        values: "1x10"
    promql_expr_test:
      - expr: count by (source) (ALERTS{alertstate="firing", alertname="ManifestSourceBehind"})
        eval_time: 3m
        exp_samples:
          - labels: '{source="late"}'
            value: 1
          - labels: '{source="restored"}'
            value: 1

  # The region "late" is behind, "restored" is stale although it is young, and "large" is current but incomplete.
  - interval: 1m
    input_series:
      - series: 'manifest_region_lag_seconds{instance="a", peer_region="late"}'
        values: "20x10"
      - series: 'manifest_region_stale{instance="a", peer_region="late"}'
        values: "0x10"
      - series: 'manifest_region_omitted_instances{instance="a", peer_region="late"}'
        values: "0x10"
      - series: 'manifest_region_lag_seconds{instance="a", peer_region="restored"}'
        values: "1x10"
      - series: 'manifest_region_stale{instance="a", peer_region="restored"}'
        values: "1x10"
      - series: 'manifest_region_omitted_instances{instance="a", peer_region="restored"}'
        values: "0x10"
      - series: 'manifest_region_lag_seconds{instance="a", peer_region="large"}'
        values: "3x10"
      - series: 'manifest_region_stale{instance="a", peer_region="large"}'
        values: "0x10"
      - series: 'manifest_region_omitted_instances{instance="a", peer_region="large"}'
        values: "7x10"
      - series: 'manifest_source_omitted_instances{instance="a", source="partial"}'
        values: "2x10"
      - series: 'manifest_source_omitted_instances{instance="a", source="whole"}'
        values: "0x10"
    promql_expr_test:
      - expr: count by (alertname, peer_region, source) (ALERTS{alertstate="firing", alertname=~"Manifest(Region|Source).*"})
        eval_time: 7m
        exp_samples:
          - labels: '{alertname="ManifestRegionBehind", peer_region="late"}'
            value: 1
          - labels: '{alertname="ManifestRegionBehind", peer_region="restored"}'
            value: 1
          - labels: '{alertname="ManifestRegionIncomplete", peer_region="large"}'
            value: 1
          - labels: '{alertname="ManifestSourceIncomplete", source="partial"}'
            value: 1

  - interval: 1m
    input_series:
      - series: 'manifest_service_metrics_age_seconds{job="manifest-services", instance="a"}'
        values: "0.1x40"
      - series: 'manifest_service_metrics_age_seconds{job="manifest-services", instance="b"}'
        values: "0.1x40"
      # The member c is cut off, and reports an outage that is over.
      - series: 'manifest_service_metrics_age_seconds{job="manifest-services", instance="c"}'
        values: "60+60x40"
      - series: 'manifest_service_verdict{job="manifest-services", instance="c", service="recovered", environment="production", state="down"}'
        values: "1x40"
      - series: 'manifest_node_state{job="manifest-services", instance="c", node="recovered", state="down"}'
        values: "1x40"
      # The service billing is down, and later missing. It gets no second alert for its minimum.
      - series: 'manifest_service_verdict{job="manifest-services", instance="a", service="billing", environment="production", state="down"}'
        values: "1x10 stale"
      - series: 'manifest_service_verdict{job="manifest-services", instance="b", service="billing", environment="production", state="down"}'
        values: "1x10 stale"
      - series: 'manifest_service_verdict{job="manifest-services", instance="a", service="billing", environment="production", state="missing"}'
        values: "_x11 1x30"
      - series: 'manifest_service_verdict{job="manifest-services", instance="b", service="billing", environment="production", state="missing"}'
        values: "_x11 1x30"
      - series: 'manifest_service_instances{job="manifest-services", instance="a", service="billing", environment="production", state="serving"}'
        values: "0x40"
      - series: 'manifest_service_min_up{job="manifest-services", instance="a", service="billing", environment="production"}'
        values: "2x10 stale"
      # This dependency is a system outside the registry.
      - series: 'manifest_service_verdict{job="manifest-services", instance="a", service="stripe", environment="production", state="missing"}'
        values: "1x40"
      # The service search has lost an instance. The sum over both members would reach its minimum.
      - series: 'manifest_service_instances{job="manifest-services", instance="a", service="search", environment="production", state="serving"}'
        values: "1x40"
      - series: 'manifest_service_instances{job="manifest-services", instance="b", service="search", environment="production", state="serving"}'
        values: "1x40"
      - series: 'manifest_service_min_up{job="manifest-services", instance="a", service="search", environment="production"}'
        values: "2x40"
      - series: 'manifest_service_min_up{job="manifest-services", instance="b", service="search", environment="production"}'
        values: "2x40"
      - series: 'manifest_service_verdict{job="manifest-services", instance="a", service="search", environment="production", state="degraded"}'
        values: "1x40"
      # The service shop restarts safely, but its instance has not returned after 10 minutes.
      - series: 'manifest_service_verdict{job="manifest-services", instance="a", service="shop", environment="production", state="degraded"}'
        values: "_x10 1x30"
      - series: 'manifest_service_instances{job="manifest-services", instance="a", service="shop", environment="production", state="serving"}'
        values: "2x40"
      - series: 'manifest_service_instances{job="manifest-services", instance="a", service="shop", environment="production", state="draining"}'
        values: "1x40"
      - series: 'manifest_service_min_up{job="manifest-services", instance="a", service="shop", environment="production"}'
        values: "2x40"
      # The instances of mail are unknown after a restart of the registry.
      - series: 'manifest_service_verdict{job="manifest-services", instance="a", service="mail", environment="production", state="unknown"}'
        values: "1x40"
      - series: 'manifest_service_instances{job="manifest-services", instance="a", service="mail", environment="production", state="serving"}'
        values: "0x40"
      - series: 'manifest_service_instances{job="manifest-services", instance="a", service="mail", environment="production", state="unknown"}'
        values: "2x40"
      - series: 'manifest_service_min_up{job="manifest-services", instance="a", service="mail", environment="production"}'
        values: "2x40"
      # The node db-1 dies, and db-2 does not return from its reboot.
      - series: 'manifest_node_state{job="manifest-services", instance="a", node="db-1", state="down"}'
        values: "1x40"
      - series: 'manifest_node_state{job="manifest-services", instance="b", node="db-1", state="down"}'
        values: "1x40"
      - series: 'manifest_node_state{job="manifest-services", instance="a", node="db-2", state="down"}'
        values: "1x40"
      - series: 'manifest_node_state{job="manifest-services", instance="b", node="db-2", state="down"}'
        values: "1x40"
      - series: 'manifest_node_draining{job="manifest-services", instance="a", node="db-2"}'
        values: "1x40"
      - series: 'manifest_node_draining{job="manifest-services", instance="b", node="db-2"}'
        values: "1x40"
    promql_expr_test:
      - expr: count by (alertname, service, node) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - labels: '{alertname="ManifestServiceDown", service="billing"}'
            value: 1
          - labels: '{alertname="ManifestServiceBelowMinimum", service="search"}'
            value: 1
          - labels: '{alertname="ManifestNodeDown", node="db-1"}'
            value: 1
      - expr: count by (alertname, service, node) (ALERTS{alertstate="firing"})
        eval_time: 35m
        exp_samples:
          - labels: '{alertname="ManifestServiceDown", service="billing"}'
            value: 1
          - labels: '{alertname="ManifestServiceBelowMinimum", service="search"}'
            value: 1
          - labels: '{alertname="ManifestNodeDown", node="db-1"}'
            value: 1
          - labels: '{alertname="ManifestServiceDegraded", service="shop"}'
            value: 1
          - labels: '{alertname="ManifestDrainedNodeDown", node="db-2"}'
            value: 1

  - interval: 1m
    input_series:
      - series: 'up{job="manifest", instance="a"}'
        values: "1x10"
      - series: 'up{job="manifest-services", instance="a"}'
        values: "0x10"
    promql_expr_test:
      - expr: count by (alertname, service, node) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - labels: '{alertname="ManifestServicesNotScraped"}'
            value: 1

  # The service mail has no minimum, the restart of cart is overdue, and the verdict on shop keeps changing.
  - interval: 1m
    input_series:
      - series: 'manifest_service_metrics_age_seconds{job="manifest-services", instance="a"}'
        values: "0x5"
      - series: 'manifest_service_verdict{job="manifest-services", instance="a", service="mail", environment="production", state="degraded"}'
        values: "1x5"
      - series: 'manifest_service_verdict{job="manifest-services", instance="a", service="cart", environment="production", state="restart_overdue"}'
        values: "1x5"
      - series: 'manifest_service_verdict{job="manifest-services", instance="a", service="shop", environment="production", state="degraded"}'
        values: "1 stale 1 stale 1"
      - series: 'manifest_service_verdict{job="manifest-services", instance="a", service="shop", environment="production", state="down"}'
        values: "_ 1 stale 1 stale"
    promql_expr_test:
      - expr: count by (alertname, service) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - labels: '{alertname="ManifestServiceDegraded", service="mail"}'
            value: 1
          - labels: '{alertname="ManifestServiceNeedsAttention", service="cart"}'
            value: 1
          - labels: '{alertname="ManifestServiceNeedsAttention", service="shop"}'
            value: 1

  # Laptops are closed in each cluster. In "both", production fails too, and "unscraped" has no metrics of services.
  - interval: 1m
    input_series:
      - series: 'manifest_registered_instances{job="manifest", cluster="laptops", instance="laptops"}'
        values: "9x1 4x4"
      - series: 'manifest_expiries_total{job="manifest", cluster="laptops", instance="laptops", to="removed"}'
        values: "0x1 5x4"
      - series: 'manifest_service_metrics_age_seconds{job="manifest-services", cluster="laptops", instance="laptops"}'
        values: "0x6"
      - series: 'manifest_service_verdict{job="manifest-services", cluster="laptops", instance="laptops", service="web", environment="development", state="down"}'
        values: "_ 1x5"
      - series: 'manifest_service_instances{job="manifest-services", cluster="laptops", instance="laptops", service="web", environment="development", state="failed"}'
        values: "_ 2x5"
      - series: 'manifest_service_verdict{job="manifest-services", cluster="laptops", instance="laptops", service="web", environment="development-anna", state="down"}'
        values: "_ 1x5"
      - series: 'manifest_service_instances{job="manifest-services", cluster="laptops", instance="laptops", service="web", environment="development-anna", state="failed"}'
        values: "_ 2x5"
      - series: 'manifest_registered_instances{job="manifest", cluster="both", instance="both"}'
        values: "9x1 4x4"
      - series: 'manifest_expiries_total{job="manifest", cluster="both", instance="both", to="removed"}'
        values: "0x1 5x4"
      - series: 'manifest_service_metrics_age_seconds{job="manifest-services", cluster="both", instance="both"}'
        values: "0x6"
      - series: 'manifest_service_verdict{job="manifest-services", cluster="both", instance="both", service="web", environment="development", state="down"}'
        values: "_ 1x5"
      - series: 'manifest_service_instances{job="manifest-services", cluster="both", instance="both", service="web", environment="development", state="failed"}'
        values: "_ 2x5"
      - series: 'manifest_service_verdict{job="manifest-services", cluster="both", instance="both", service="web", environment="production", state="down"}'
        values: "_ 1x5"
      - series: 'manifest_service_instances{job="manifest-services", cluster="both", instance="both", service="web", environment="production", state="failed"}'
        values: "_ 2x5"
      - series: 'manifest_service_verdict{job="manifest-services", cluster="both", instance="both", service="web", environment="staging", state="down"}'
        values: "_ 1x5"
      - series: 'manifest_service_instances{job="manifest-services", cluster="both", instance="both", service="web", environment="staging", state="failed"}'
        values: "_ 2x5"
      - series: 'manifest_registered_instances{job="manifest", cluster="unscraped", instance="unscraped"}'
        values: "9x1 4x4"
      - series: 'manifest_expiries_total{job="manifest", cluster="unscraped", instance="unscraped", to="removed"}'
        values: "0x1 5x4"
    promql_expr_test:
      - expr: count by (alertname, cluster, environment) (ALERTS{alertstate="firing", severity="critical"})
        eval_time: 5m
        exp_samples:
          - labels: '{alertname="ManifestServiceDown", cluster="both", environment="production"}'
            value: 1
          - labels: '{alertname="ManifestServiceDown", cluster="both", environment="staging"}'
            value: 1
          - labels: '{alertname="ManifestInstancesRemoved", cluster="both"}'
            value: 1
          - labels: '{alertname="ManifestInstancesRemoved", cluster="unscraped"}'
            value: 1
      - expr: count by (cluster, environment) (ALERTS{alertstate="firing", alertname="ManifestServiceNeedsAttention"})
        eval_time: 5m
        exp_samples:
          - labels: '{cluster="laptops", environment="development"}'
            value: 1
          - labels: '{cluster="laptops", environment="development-anna"}'
            value: 1
          - labels: '{cluster="both", environment="development"}'
            value: 1

  # The callers of billing keep reporting failures, and those of mail do so only for a moment.
  - interval: 1m
    input_series:
      - series: 'manifest_service_metrics_age_seconds{job="manifest-services", instance="a"}'
        values: "0x5"
      - series: 'manifest_service_verdict{job="manifest-services", instance="a", service="billing", environment="production", state="failing_calls"}'
        values: "1x5"
      - series: 'manifest_service_verdict{job="manifest-services", instance="a", service="mail", environment="production", state="failing_calls"}'
        values: "_x4 1 stale"
    promql_expr_test:
      - expr: count by (alertname, service) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - labels: '{alertname="ManifestServiceFailingCalls", service="billing"}'
            value: 1

  # A service with a minimum loses its last instance after 5 minutes, and somebody retires it after 90 minutes.
  - interval: 1m
    input_series:
      - series: 'manifest_service_metrics_age_seconds{job="manifest-services", instance="a"}'
        values: "0x110"
      - series: 'manifest_service_verdict{job="manifest-services", instance="a", service="web", environment="production", state="below_minimum"}'
        values: "1x4 stale"
      - series: 'manifest_service_verdict{job="manifest-services", instance="a", service="web", environment="production", state="down"}'
        values: "_x5 1x84 stale"
      - series: 'manifest_service_instances{job="manifest-services", instance="a", service="web", environment="production", state="serving"}'
        values: "1x4 0x84 stale"
      - series: 'manifest_service_min_up{job="manifest-services", instance="a", service="web", environment="production"}'
        values: "2x89 stale"
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", service="web"})
        eval_time: 80m
        exp_samples:
          - labels: '{alertname="ManifestServiceDown"}'
            value: 1
      - expr: ALERTS{service="web"}
        eval_time: 100m
        exp_samples: []

  - interval: 1m
    input_series:
      - series: 'manifest_report_errors_total{instance="later", part="history"}'
        values: "0x20 1x30"
      - series: 'manifest_report_errors_total{instance="at-start", part="history"}'
        values: "1x50"
      - series: 'manifest_report_errors_total{instance="healthy", part="history"}'
        values: "0x50"
      - series: 'process_start_time_seconds{instance="at-start"}'
        values: "0x50"
      - series: 'process_start_time_seconds{instance="healthy"}'
        values: "0x50"
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - labels: '{alertname="ManifestReportErrors", instance="at-start"}'
            value: 1
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - labels: '{alertname="ManifestReportErrors", instance="later"}'
            value: 1
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples: []
