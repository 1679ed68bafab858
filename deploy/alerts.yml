# Prometheus alert rules for Bft witnesses. Scrape each cluster's witnesses in one job whose name starts with "bft".
# The rules work both when one Prometheus scrapes all witnesses and when each organisation scrapes only its own.
# Scrape orderers, gateways and `bft doctor` in jobs with other names, or the rules would count them as witnesses.
# Test them with: promtool test rules alerts.test.yml
groups:
  - name: bft
    rules:
      # The sum is taken for each witness. A sum over all of them would hide the loss of the quorum.
      - alert: BftQuorumLost
        expr: |
          max by (job) (sum without (peer) (bft_peer_connected) + 1) < max by (job) (bft_quorum)
          or
          (
            (sum by (job) (bft_state{state="serving"}) or 0 * count by (job) (up))
              < max by (job) (last_over_time(bft_quorum[1d]))
            and count by (job) (up) >= max by (job) (last_over_time(bft_witnesses[1d]))
          )
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: Fewer witnesses than a quorum are serving or connected, so nothing can be published.

      - alert: BftWitnessDown
        expr: up{job=~"bft.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Prometheus cannot reach this witness.

      - alert: BftPeerDisconnected
        expr: bft_peer_connected == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: This witness cannot reach one of its peers.

      - alert: BftNotAcknowledging
        expr: bft_state{state="serving"} == 0 unless ignoring (state) bft_state{state="following"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: This witness acknowledges no batches. `bft status` says why.

      - alert: BftFallingBehind
        expr: min_over_time(bft_behind_batches[5m]) > 100
        labels: {severity: warning}
        annotations:
          summary: This witness has been more than 100 batches behind its peers for five minutes.

      - alert: BftEvidence
        expr: bft_offenders > 0
        labels: {severity: critical}
        annotations:
          summary: A publisher or a witness is proven faulty. `bft evidence` names it.

      - alert: BftDamagedRecords
        expr: bft_damaged_records > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: This witness has damaged records that no peer has repaired.

      - alert: BftDiskFilling
        expr: >-
          bft_disk_room_bytes < 0.2 * bft_disk_size_bytes
          or bft_disk_free_bytes < 1e9 or predict_linear(bft_disk_free_bytes[1h], 6 * 3600) < 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: This witness has under a fifth or 1 GB of its disk left, or will have none in six hours.

      - alert: BftDiskFull
        expr: bft_disk_full == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: This witness takes no new messages, because its disk is full. `bft status` names the largest topics.

      - alert: BftSlowDisk
        expr: histogram_quantile(0.99, rate(bft_disk_flush_seconds_bucket[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: One disk flush in a hundred takes over 50 ms, and every acknowledgement waits for one.

      - alert: BftObjectStoreFailing
        expr: bft_tiering_failing == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The object store is down or refuses requests, so old segments stay on this witness's disk.

      - alert: BftUploadsBehind
        expr: bft_tiering_behind == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Uploads to the object store lag behind, so this witness's disk is filling up.

      - alert: BftLimitHalfUsed
        expr: bft_limit_used_ratio >= 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Half of the limit {{ $labels.limit }} is used, and its use only grows. The witness's log has the details.

      # An organisation may use its retainBytes as a retention, so a full share of messages is never critical.
      - alert: BftShareFilling
        expr: >-
          bft_share_used_ratio >= 0.5
          or (bft_share_used_ratio >= 0.1 and predict_linear(bft_share_used_ratio[6h], 3 * 86400) >= 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A share of retainBytes ({{ $labels.share }}) is half used, or will be full in three days. `bft status` names it.

      - alert: BftShareNearlyFull
        expr: bft_share_used_ratio{share!="messages"} >= 0.9
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A share of retainBytes ({{ $labels.share }}) is nearly full. Then it refuses batches, or an order loses positions.

      - alert: BftReloadFailed
        expr: bft_reload_failed == 1
        labels: {severity: warning}
        annotations:
          summary: The last reload of cluster.yaml or the tiering file failed, so a removed client or an old key may still be in use.

      - alert: BftLogDropped
        expr: increase(bft_log_dropped_lines_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: This witness drops log lines, because its log is blocked or the log's disk is full.

      # The first metric is an orderer's. The second is a witness's, so the alert also fires when all orderers are down.
      - alert: BftOrderStalled
        expr: bft_order_lag_seconds > 30 or bft_orders_stalled_seconds > 30
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Messages of an ordered topic get no positions, so its readers wait. `bft order status` says why.

      - alert: BftOrderRecordsIgnored
        expr: increase(bft_order_ignored_records_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: This orderer has seen malformed or forged records, so another orderer is faulty or its key is stolen.

      - alert: BftCertificateExpiring
        expr: bft_gateway_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: This gateway's TLS certificate expires within two weeks. Replace its files, and the gateway reads them again.

      # The metrics of the remaining alerts come from `bft doctor --metrics`.
      - alert: BftGroupLagging
        expr: bft_group_oldest_job_seconds > 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A job of {{ $labels.topic }} has waited for the group {{ $labels.group }} for over an hour.

      - alert: BftDeadLetters
        expr: bft_group_dead_letters > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The group {{ $labels.group }} has given up jobs{{ with $labels.topic }} of {{ . }}{{ end }}. `bft dead list` shows them.

      # The kinds that are left out have alerts of their own.
      - alert: BftFinding
        expr: bft_doctor_findings{kind!~"lag|dead-letters|share|stalled-order|evidence|damage|certificate"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The cluster has a problem of the kind {{ $labels.kind }}. `bft doctor` says what to do.

      - alert: BftDoctorStale
        expr: time() - max_over_time(bft_doctor_checked_timestamp_seconds[7d]) > 1800
        labels: {severity: warning}
        annotations:
          summary: No checkup has ended for half an hour, so the alerts on groups cannot fire. Start `bft doctor --metrics`.
