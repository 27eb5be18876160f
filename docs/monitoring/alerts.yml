# Alerts for Prometheus. The scrape jobs are called "manifest" and "manifest-services", as in docs/monitoring.md.
# If the jobs have several clusters, give the targets of each one its own label "cluster".
groups:
  - name: manifest
    rules:
      - alert: ManifestMemberDown
        expr: up{job="manifest"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not respond"
          description: The cluster works only while a majority of its members runs. Start this one before another one fails. See docs/troubleshooting.md.

      # With too few members, those that run have no leader. Without any, nobody reports that.
      - alert: ManifestDown
        expr: max by (job, cluster) (up{job="manifest"}) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No member of the registry responds
          description: Reads and writes fail. Start the members. If they do not start, their logs say why. See docs/troubleshooting.md.

      - alert: ManifestMemberRestarts
        expr: changes(process_start_time_seconds{job="manifest"}[1h]) > 3
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} started {{ $value }} times within an hour"
          description: The end of its log before each start says why it stopped. Often it has too little memory. See docs/troubleshooting.md.

      - alert: ManifestNoLeader
        expr: manifest_raft_has_leader == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no leader"
          description: Its reads and writes fail. "chora-manifest status" says why.

      - alert: ManifestNeedsAttention
        expr: manifest_needs_attention == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has advice for you"
          description: >
            "chora-manifest status" and the log of this member say what is wrong and what to do. For example, two clusters serve clients
            after a restore, or the members often elect a new leader.

      # Compared with the largest count in the cluster: a member with an empty data directory has no instances yet.
      # The alert stays silent if only instances in development have failed.
      - alert: ManifestInstancesRemoved
        expr: >
          increase(manifest_expiries_total{to="removed"}[5m])
          > on (job, cluster) group_left max by (job, cluster) (max_over_time(manifest_registered_instances[5m])) / 3
          unless on (cluster) (
            max_over_time(manifest_service_instances{state="failed", environment=~"development(-.+)?"}[10m])
            unless on (cluster)
              max_over_time(manifest_service_instances{state="failed", environment!~"development(-.+)?"}[10m])
          )
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} saw {{ $value | humanize }} instances removed in 5 minutes, more than a third of all"
          description: Their heartbeats stopped. If the services run, look for a firewall or a load balancer between them and the registry.

      - alert: ManifestMassSilence
        expr: max by (job, cluster) (manifest_mass_silence_since_seconds) > 0
        labels: { severity: critical }
        annotations:
          summary: "Most hosts have sent no heartbeats since {{ $value | humanizeTimestamp }}"
          description: Their services may still run. Check the network to the registry, a proxy or a certificate. See docs/failures.md#when-most-hosts-fall-silent.

      # Each member shows what the leader reports.
      - alert: ManifestLeaseClockSlow
        expr: max by (job, cluster) (manifest_lease_clock_slow_since_seconds) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Failure detection is slow since {{ $value | humanizeTimestamp }}"
          description: A member is overloaded, so failed instances are detected late. "chora-manifest status" names it. See docs/failures.md#overload.

      - alert: ManifestExpiryHeld
        expr: max by (job, cluster) (manifest_expiry_held_since_seconds) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No instance expires since {{ $value | humanizeTimestamp }}"
          description: An overloaded member loses heartbeats, so failed instances stay listed. Reduce the load. See docs/failures.md#overload.

      - alert: ManifestSlowDisk
        expr: histogram_quantile(0.9, rate(manifest_storage_write_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Writes to the disk of {{ $labels.instance }} take {{ $value | humanizeDuration }}"
          description: Each registration and heartbeat waits for the disks of a majority.

      - alert: ManifestDiskAlmostFull
        expr: manifest_disk_free_bytes < 268435456
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} has {{ $value | humanize1024 }}B left"
          description: The member stops when its disk is full. Free some space, but do not delete files in the data directory.

      # Only for members with --backup-dir.
      - alert: ManifestBackupMissing
        expr: manifest_backup_age_seconds > 2 * manifest_backup_interval_seconds
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has no recent backup"
          description: The line "cannot save a backup" in its log says why. Check the space and the permissions of its --backup-dir.

      - alert: ManifestHeartbeatsFail
        expr: manifest_heartbeat_success_rate < 0.9
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the heartbeats at {{ $labels.instance }} succeed"
          description: Instances whose heartbeats fail are removed. The log of their services says why they fail.

      - alert: ManifestTokenRejected
        expr: >
          sum by (instance) (rate(manifest_http_requests_total{status="401"}[2m])) > 0
          or sum by (instance) (rate(manifest_grpc_requests_total{code="16"}[2m])) > 0
          or sum by (instance) (rate(manifest_access_denied_total{error="forbidden"}[2m])) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} rejects the token of a client"
          description: Instances of a client whose token is wrong or lacks a right are removed. The log of the member names the client. If only one member rejects it, correct the token of this member.

      # "Soon" is the last tenth of the lifetime, and at most 30 days. Gateways have these two metrics too.
      - alert: ManifestCertificateExpiresSoon
        expr: manifest_certificate_expires_at_seconds >= time() and manifest_certificate_expiring == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires at {{ $value | humanizeTimestamp }}"
          description: Replace the files of --tls-cert and --tls-key, which needs no restart. The log says which certificate of the chain expires.

      # Prometheus cannot scrape through an expired certificate, so this rule also uses the last value of a target that is down.
      - alert: ManifestCertificateExpired
        expr: >
          manifest_certificate_expires_at_seconds < time()
          or (last_over_time(manifest_certificate_expires_at_seconds[1d]) < time() and on (job, instance) up == 0)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The certificate of {{ $labels.instance }} expired at {{ $value | humanizeTimestamp }}"
          description: Clients cannot open new connections. Replace the files of --tls-cert and --tls-key, which needs no restart.

      # Each member counts the tokens of the whole cluster.
      - alert: ManifestTokenExpires
        expr: max by (job, cluster) (manifest_tokens_expiring) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Tokens in use that expire soon or have expired: {{ $value }}"
          description: Find them with "chora-manifest token list". Give their clients new tokens, and delete the old tokens.

      - alert: ManifestIssuerWithoutKeys
        expr: manifest_jwt_issuers_without_keys > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has no keys of a JWT issuer"
          description: The member cannot accept the tokens of this issuer. "chora-manifest status" names the issuer, and the member's log has the reason.

      # The second condition finds an error during a start, which comes before the first scrape.
      - alert: ManifestReportErrors
        expr: >
          increase(manifest_report_errors_total[15m]) > 0
          or manifest_report_errors_total > 0 and on (job, instance) time() - process_start_time_seconds < 900
        labels: { severity: warning }
        annotations:
          summary: "The reports of {{ $labels.instance }} had an error in the part {{ $labels.part }}"
          description: Lookups and writes are not affected, but the verdicts, the history or other reports of this member may be incomplete. Check your services at another member, and report the error in this member's log as a bug.

      - alert: ManifestClockIsWrong
        expr: abs(manifest_clock_offset_seconds) > 5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} differs by {{ $value | humanizeDuration }} from the others"
          description: Leases are not affected, but displayed times are wrong while this member leads.

      - alert: ManifestSourceBehind
        expr: >
          max by (job, cluster, source) (
            (manifest_source_age_seconds > manifest_source_unknown_after_seconds / 4 or manifest_source_stale == 1)
            and manifest_source_instances > 0
          )
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The source {{ $labels.source }} does not follow its origin"
          description: Its instances may be out of date, and become unknown after unknown_after. "chora-manifest sources" shows its holder. Start the sync, or read its log.

      - alert: ManifestSourceIncomplete
        expr: max by (job, cluster, source) (manifest_source_omitted_instances) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The source {{ $labels.source }} lacks {{ $value }} instances of its origin"
          description: Readers cannot find these instances. "chora-manifest status" shows why one of them was refused, and the log of the sync has the others.

      - alert: ManifestRegionBehind
        expr: max by (job, cluster, peer_region) (manifest_region_lag_seconds > 15 or manifest_region_stale == 1)
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The copy of the region {{ $labels.peer_region }} is out of date"
          description: Local instances are not affected, but a failover may reach instances that are gone. Check that the other region has a leader and can be reached, and that its sync runs. "chora-manifest status" names the sync.

      - alert: ManifestRegionIncomplete
        expr: max by (job, cluster, peer_region) (manifest_region_omitted_instances) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The copy of the region {{ $labels.peer_region }} lacks {{ $value }} instances"
          description: A failover cannot use these instances. "chora-manifest status" shows why one of them was refused. Raise the quota, or copy fewer services.

      - alert: ManifestAlmostFull
        expr: >
          manifest_registered_instances / manifest_max_instances > 0.5
          or manifest_registered_bytes / manifest_max_state_bytes > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The registry uses {{ $value | humanizePercentage }} of a quota"
          description: A gateway with many instances can get 429 from here on, and everybody at 100 %. Remove instances, or raise the quota. A higher max-state-bytes needs more memory on all members.

      - alert: ManifestKeysOrLocksAlmostFull
        expr: >
          manifest_stored_keys / manifest_max_keys >= 0.8
          or manifest_stored_key_bytes / manifest_max_key_bytes >= 0.8
          or manifest_consul_sessions / manifest_max_consul_sessions >= 0.8
          or manifest_consul_session_bytes / manifest_max_lease_bytes >= 0.8
          or manifest_lock_claims / manifest_max_lock_claims >= 0.8
          or manifest_lock_claim_bytes / manifest_max_lease_bytes >= 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Keys, sessions or claims use {{ $value | humanizePercentage }} of their quota"
          description: New ones get 429 at 100 %. `chora-manifest status` names the quota, and says how to find what fills it.

  # Every member reports all services and nodes, so each rule merges the members into one alert. It ignores a member whose
  # state is old, because that member is cut off from the leader.
  - name: manifest-services
    rules:
      # An hour after its last crash, a service that others need becomes "missing", and the alert goes on. A dependency that
      # is only missing starts no alert, because it may be a system outside the registry. A closed laptop must wake nobody, so
      # a service that is down in development gets only the warning ManifestServiceNeedsAttention.
      - alert: ManifestServiceDown
        expr: >
          max by (job, cluster, service, environment) (
            (
              manifest_service_verdict{state="down", environment!~"development(-.+)?"}
              or manifest_service_verdict{state="missing"}
              and on (job, cluster, service, environment) ALERTS{alertname="ManifestServiceDown", alertstate="firing"}
            )
            and on (job, instance) manifest_service_metrics_age_seconds < 15
          )
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.service }} is down in {{ $labels.environment }}"
          description: No instance serves. "chora-manifest why {{ $labels.service }}" names the cause.

      # Unknown instances count, or a restart of the registry or a stale source would raise this alert for all services.
      - alert: ManifestServiceBelowMinimum
        expr: >
          max by (job, cluster, service, environment) (
            (
              sum without (state) (manifest_service_instances{state=~"serving|unknown"}) < manifest_service_min_up
              unless ignoring (state) manifest_service_verdict{state="down"}
            )
            and on (job, instance) manifest_service_metrics_age_seconds < 15
          )
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.service }} is below its minimum in {{ $labels.environment }}, with {{ $value }} left"
          description: Drains of its other instances are refused. Start an instance, or undo a drain. "chora-manifest get {{ $labels.service }}" shows the instances.

      # A failed instance is not replaced, or a rollout has left less than half of the instances.
      - alert: ManifestServiceDegraded
        expr: >
          max by (job, cluster, service, environment) (
            manifest_service_verdict{state="degraded"}
            unless ignoring (state) (
              sum without (state) (manifest_service_instances{state=~"serving|unknown"}) < manifest_service_min_up
            )
            and on (job, instance) manifest_service_metrics_age_seconds < 15
          )
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.service }} is partly down in {{ $labels.environment }}"
          description: Fewer instances serve than before. "chora-manifest why {{ $labels.service }}" names the instance and its failure.

      - alert: ManifestServiceFailingCalls
        expr: >
          max by (job, cluster, service, environment) (
            manifest_service_verdict{state="failing_calls"}
            and on (job, instance) manifest_service_metrics_age_seconds < 15
          )
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Calls to or from {{ $labels.service }} fail in {{ $labels.environment }}"
          description: The instances count as up, but callers report failures. "chora-manifest why {{ $labels.service }}" names the failing instance, or the caller that is cut off.

      # This rule covers the other verdicts, and a service whose verdict changes too often for the rules above. Its
      # expression waits for 2 minutes of trouble, except for "flapping", which already means repeated failures.
      - alert: ManifestServiceNeedsAttention
        expr: >
          max by (job, cluster, service, environment) (
            (
              manifest_service_verdict{state=~"down|degraded|below_minimum|unserved|restart_overdue"}
              and ignoring (state)
                manifest_service_verdict{state=~"down|degraded|flapping|below_minimum|unserved|restart_overdue"} offset 2m
              unless ignoring (state) max_over_time(manifest_service_verdict{state=~"up|remote"}[110s])
              or max_over_time(manifest_service_verdict{state="flapping"}[1m])
            )
            and on (job, instance) manifest_service_metrics_age_seconds < 15
          )
          unless on (job, cluster, service, environment)
            ALERTS{alertname=~"ManifestService(Down|BelowMinimum|Degraded)", alertstate="firing"}
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.service }} needs attention in {{ $labels.environment }}"
          description: It may be flapping, lack a leader, or be stuck in a restart. "chora-manifest status" shows the problem and its cause.

      - alert: ManifestNodeDown
        expr: >
          max by (job, cluster, node) (
            (manifest_node_state{state="down"} unless ignoring (state) manifest_node_draining)
            and on (job, instance) manifest_service_metrics_age_seconds < 15
          )
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The node {{ $labels.node }} is down"
          description: Its agent is silent, or a check of the node fails, so its services get no traffic. "chora-manifest status" says which.

      # A drained node gets time for a reboot.
      - alert: ManifestDrainedNodeDown
        expr: >
          max by (job, cluster, node) (
            (manifest_node_state{state="down"} and ignoring (state) manifest_node_draining)
            and on (job, instance) manifest_service_metrics_age_seconds < 15
          )
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The drained node {{ $labels.node }} has not returned"
          description: Other nodes may be waiting for their turn to restart. Look at the machine and its agent.

      - alert: ManifestServicesNotScraped
        expr: max by (cluster) (up{job="manifest-services"}) == 0 and max by (cluster) (up{job="manifest"}) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Prometheus gets no metrics of services and nodes
          description: No alert for a service or a node can fire. The page "Targets" of Prometheus shows the error of the job manifest-services.
