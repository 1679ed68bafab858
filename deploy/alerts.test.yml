# Each test is healthy for five minutes, and then names every alert that must fire.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: One of four witnesses stops, which leaves a quorum
    interval: 1m
    input_series:
      - {series: 'up{job="bft",instance="w0"}', values: 1x4 1x20}
      - {series: 'bft_quorum{job="bft",instance="w0"}', values: 3x4 3x20}
      - {series: 'bft_witnesses{job="bft",instance="w0"}', values: 4x4 4x20}
      - {series: 'bft_state{job="bft",instance="w0",state="serving"}', values: 1x4 1x20}
      - {series: 'bft_peer_connected{job="bft",instance="w0",peer="1"}', values: 1x4 1x20}
      - {series: 'bft_peer_connected{job="bft",instance="w0",peer="2"}', values: 1x4 1x20}
      - {series: 'bft_peer_connected{job="bft",instance="w0",peer="3"}', values: 1x4 0x20}
      - {series: 'up{job="bft",instance="w1"}', values: 1x4 1x20}
      - {series: 'bft_quorum{job="bft",instance="w1"}', values: 3x4 3x20}
      - {series: 'bft_witnesses{job="bft",instance="w1"}', values: 4x4 4x20}
      - {series: 'bft_state{job="bft",instance="w1",state="serving"}', values: 1x4 1x20}
      - {series: 'bft_peer_connected{job="bft",instance="w1",peer="0"}', values: 1x4 1x20}
      - {series: 'bft_peer_connected{job="bft",instance="w1",peer="2"}', values: 1x4 1x20}
      - {series: 'bft_peer_connected{job="bft",instance="w1",peer="3"}', values: 1x4 0x20}
      - {series: 'up{job="bft",instance="w2"}', values: 1x4 1x20}
      - {series: 'bft_quorum{job="bft",instance="w2"}', values: 3x4 3x20}
      - {series: 'bft_witnesses{job="bft",instance="w2"}', values: 4x4 4x20}
      - {series: 'bft_state{job="bft",instance="w2",state="serving"}', values: 1x4 1x20}
      - {series: 'bft_peer_connected{job="bft",instance="w2",peer="0"}', values: 1x4 1x20}
      - {series: 'bft_peer_connected{job="bft",instance="w2",peer="1"}', values: 1x4 1x20}
      - {series: 'bft_peer_connected{job="bft",instance="w2",peer="3"}', values: 1x4 0x20}
      - {series: 'up{job="bft",instance="w3"}', values: 1x4 0x20}
      - {series: 'bft_quorum{job="bft",instance="w3"}', values: 3x4 stale}
      - {series: 'bft_witnesses{job="bft",instance="w3"}', values: 4x4 stale}
      - {series: 'bft_state{job="bft",instance="w3",state="serving"}', values: 1x4 stale}
      - {series: 'bft_peer_connected{job="bft",instance="w3",peer="0"}', values: 1x4 stale}
      - {series: 'bft_peer_connected{job="bft",instance="w3",peer="1"}', values: 1x4 stale}
      - {series: 'bft_peer_connected{job="bft",instance="w3",peer="2"}', values: 1x4 stale}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="BftWitnessDown"}', value: 1}
          - {labels: '{alertname="BftPeerDisconnected"}', value: 3}

  - name: Two of four stop while one Prometheus scrapes all
    interval: 1m
    input_series:
      - {series: 'up{job="bft",instance="w0"}', values: 1x4 1x20}
      - {series: 'bft_quorum{job="bft",instance="w0"}', values: 3x4 3x20}
      - {series: 'bft_witnesses{job="bft",instance="w0"}', values: 4x4 4x20}
      - {series: 'bft_state{job="bft",instance="w0",state="serving"}', values: 1x4 1x20}
      - {series: 'bft_peer_connected{job="bft",instance="w0",peer="1"}', values: 1x4 1x20}
      - {series: 'bft_peer_connected{job="bft",instance="w0",peer="2"}', values: 1x4 0x20}
      - {series: 'bft_peer_connected{job="bft",instance="w0",peer="3"}', values: 1x4 0x20}
      - {series: 'up{job="bft",instance="w1"}', values: 1x4 1x20}
      - {series: 'bft_quorum{job="bft",instance="w1"}', values: 3x4 3x20}
      - {series: 'bft_witnesses{job="bft",instance="w1"}', values: 4x4 4x20}
      - {series: 'bft_state{job="bft",instance="w1",state="serving"}', values: 1x4 1x20}
      - {series: 'bft_peer_connected{job="bft",instance="w1",peer="0"}', values: 1x4 1x20}
      - {series: 'bft_peer_connected{job="bft",instance="w1",peer="2"}', values: 1x4 0x20}
      - {series: 'bft_peer_connected{job="bft",instance="w1",peer="3"}', values: 1x4 0x20}
      - {series: 'up{job="bft",instance="w2"}', values: 1x4 0x20}
      - {series: 'bft_quorum{job="bft",instance="w2"}', values: 3x4 stale}
      - {series: 'bft_witnesses{job="bft",instance="w2"}', values: 4x4 stale}
      - {series: 'bft_state{job="bft",instance="w2",state="serving"}', values: 1x4 stale}
      - {series: 'bft_peer_connected{job="bft",instance="w2",peer="0"}', values: 1x4 stale}
      - {series: 'bft_peer_connected{job="bft",instance="w2",peer="1"}', values: 1x4 stale}
      - {series: 'bft_peer_connected{job="bft",instance="w2",peer="3"}', values: 1x4 stale}
      - {series: 'up{job="bft",instance="w3"}', values: 1x4 0x20}
      - {series: 'bft_quorum{job="bft",instance="w3"}', values: 3x4 stale}
      - {series: 'bft_witnesses{job="bft",instance="w3"}', values: 4x4 stale}
      - {series: 'bft_state{job="bft",instance="w3",state="serving"}', values: 1x4 stale}
      - {series: 'bft_peer_connected{job="bft",instance="w3",peer="0"}', values: 1x4 stale}
      - {series: 'bft_peer_connected{job="bft",instance="w3",peer="1"}', values: 1x4 stale}
      - {series: 'bft_peer_connected{job="bft",instance="w3",peer="2"}', values: 1x4 stale}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="BftQuorumLost"}', value: 1}
          - {labels: '{alertname="BftWitnessDown"}', value: 2}
          - {labels: '{alertname="BftPeerDisconnected"}', value: 4}

  - name: All four stop
    interval: 1m
    input_series:
      - {series: 'up{job="bft",instance="w0"}', values: 1x4 0x20}
      - {series: 'bft_quorum{job="bft",instance="w0"}', values: 3x4 stale}
      - {series: 'bft_witnesses{job="bft",instance="w0"}', values: 4x4 stale}
      - {series: 'bft_state{job="bft",instance="w0",state="serving"}', values: 1x4 stale}
      - {series: 'bft_peer_connected{job="bft",instance="w0",peer="1"}', values: 1x4 stale}
      - {series: 'bft_peer_connected{job="bft",instance="w0",peer="2"}', values: 1x4 stale}
      - {series: 'bft_peer_connected{job="bft",instance="w0",peer="3"}', values: 1x4 stale}
      - {series: 'up{job="bft",instance="w1"}', values: 1x4 0x20}
      - {series: 'bft_quorum{job="bft",instance="w1"}', values: 3x4 stale}
      - {series: 'bft_witnesses{job="bft",instance="w1"}', values: 4x4 stale}
      - {series: 'bft_state{job="bft",instance="w1",state="serving"}', values: 1x4 stale}
      - {series: 'bft_peer_connected{job="bft",instance="w1",peer="0"}', values: 1x4 stale}
      - {series: 'bft_peer_connected{job="bft",instance="w1",peer="2"}', values: 1x4 stale}
      - {series: 'bft_peer_connected{job="bft",instance="w1",peer="3"}', values: 1x4 stale}
      - {series: 'up{job="bft",instance="w2"}', values: 1x4 0x20}
      - {series: 'bft_quorum{job="bft",instance="w2"}', values: 3x4 stale}
      - {series: 'bft_witnesses{job="bft",instance="w2"}', values: 4x4 stale}
      - {series: 'bft_state{job="bft",instance="w2",state="serving"}', values: 1x4 stale}
      - {series: 'bft_peer_connected{job="bft",instance="w2",peer="0"}', values: 1x4 stale}
      - {series: 'bft_peer_connected{job="bft",instance="w2",peer="1"}', values: 1x4 stale}
      - {series: 'bft_peer_connected{job="bft",instance="w2",peer="3"}', values: 1x4 stale}
      - {series: 'up{job="bft",instance="w3"}', values: 1x4 0x20}
      - {series: 'bft_quorum{job="bft",instance="w3"}', values: 3x4 stale}
      - {series: 'bft_witnesses{job="bft",instance="w3"}', values: 4x4 stale}
      - {series: 'bft_state{job="bft",instance="w3",state="serving"}', values: 1x4 stale}
      - {series: 'bft_peer_connected{job="bft",instance="w3",peer="0"}', values: 1x4 stale}
      - {series: 'bft_peer_connected{job="bft",instance="w3",peer="1"}', values: 1x4 stale}
      - {series: 'bft_peer_connected{job="bft",instance="w3",peer="2"}', values: 1x4 stale}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="BftQuorumLost"}', value: 1}
          - {labels: '{alertname="BftWitnessDown"}', value: 4}

  - name: Two are connected but do not acknowledge
    interval: 1m
    input_series:
      - {series: 'up{job="bft",instance="w0"}', values: 1x4 1x20}
      - {series: 'bft_quorum{job="bft",instance="w0"}', values: 3x4 3x20}
      - {series: 'bft_witnesses{job="bft",instance="w0"}', values: 4x4 4x20}
      - {series: 'bft_state{job="bft",instance="w0",state="serving"}', values: 1x4 1x20}
      - {series: 'bft_peer_connected{job="bft",instance="w0",peer="1"}', values: 1x4 1x20}
      - {series: 'bft_peer_connected{job="bft",instance="w0",peer="2"}', values: 1x4 1x20}
      - {series: 'bft_peer_connected{job="bft",instance="w0",peer="3"}', values: 1x4 1x20}
      - {series: 'up{job="bft",instance="w1"}', values: 1x4 1x20}
      - {series: 'bft_quorum{job="bft",instance="w1"}', values: 3x4 3x20}
      - {series: 'bft_witnesses{job="bft",instance="w1"}', values: 4x4 4x20}
      - {series: 'bft_state{job="bft",instance="w1",state="serving"}', values: 1x4 1x20}
      - {series: 'bft_peer_connected{job="bft",instance="w1",peer="0"}', values: 1x4 1x20}
      - {series: 'bft_peer_connected{job="bft",instance="w1",peer="2"}', values: 1x4 1x20}
      - {series: 'bft_peer_connected{job="bft",instance="w1",peer="3"}', values: 1x4 1x20}
      - {series: 'up{job="bft",instance="w2"}', values: 1x4 1x20}
      - {series: 'bft_quorum{job="bft",instance="w2"}', values: 3x4 3x20}
      - {series: 'bft_witnesses{job="bft",instance="w2"}', values: 4x4 4x20}
      - {series: 'bft_state{job="bft",instance="w2",state="serving"}', values: 1x4 0x20}
      - {series: 'bft_peer_connected{job="bft",instance="w2",peer="0"}', values: 1x4 1x20}
      - {series: 'bft_peer_connected{job="bft",instance="w2",peer="1"}', values: 1x4 1x20}
      - {series: 'bft_peer_connected{job="bft",instance="w2",peer="3"}', values: 1x4 1x20}
      - {series: 'up{job="bft",instance="w3"}', values: 1x4 1x20}
      - {series: 'bft_quorum{job="bft",instance="w3"}', values: 3x4 3x20}
      - {series: 'bft_witnesses{job="bft",instance="w3"}', values: 4x4 4x20}
      - {series: 'bft_state{job="bft",instance="w3",state="serving"}', values: 1x4 0x20}
      - {series: 'bft_peer_connected{job="bft",instance="w3",peer="0"}', values: 1x4 1x20}
      - {series: 'bft_peer_connected{job="bft",instance="w3",peer="1"}', values: 1x4 1x20}
      - {series: 'bft_peer_connected{job="bft",instance="w3",peer="2"}', values: 1x4 1x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="BftQuorumLost"}', value: 1}
          - {labels: '{alertname="BftNotAcknowledging"}', value: 2}

  - name: An organisation scrapes only its own witness, and two others stop
    interval: 1m
    input_series:
      - {series: 'up{job="bft",instance="w0"}', values: 1x4 1x20}
      - {series: 'bft_quorum{job="bft",instance="w0"}', values: 3x4 3x20}
      - {series: 'bft_witnesses{job="bft",instance="w0"}', values: 4x4 4x20}
      - {series: 'bft_state{job="bft",instance="w0",state="serving"}', values: 1x4 1x20}
      - {series: 'bft_peer_connected{job="bft",instance="w0",peer="1"}', values: 1x4 1x20}
      - {series: 'bft_peer_connected{job="bft",instance="w0",peer="2"}', values: 1x4 0x20}
      - {series: 'bft_peer_connected{job="bft",instance="w0",peer="3"}', values: 1x4 0x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="BftQuorumLost"}', value: 1}
          - {labels: '{alertname="BftPeerDisconnected"}', value: 2}

  - name: Its own witness stops, which says nothing about the quorum
    interval: 1m
    input_series:
      - {series: 'up{job="bft",instance="w0"}', values: 1x4 0x20}
      - {series: 'bft_quorum{job="bft",instance="w0"}', values: 3x4 stale}
      - {series: 'bft_witnesses{job="bft",instance="w0"}', values: 4x4 stale}
      - {series: 'bft_state{job="bft",instance="w0",state="serving"}', values: 1x4 stale}
      - {series: 'bft_peer_connected{job="bft",instance="w0",peer="1"}', values: 1x4 stale}
      - {series: 'bft_peer_connected{job="bft",instance="w0",peer="2"}', values: 1x4 stale}
      - {series: 'bft_peer_connected{job="bft",instance="w0",peer="3"}', values: 1x4 stale}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="BftWitnessDown"}', value: 1}

  - name: One witness has every local problem
    interval: 1m
    input_series:
      - {series: 'bft_behind_batches{job="bft"}', values: 3x4 500x20}
      - {series: 'bft_offenders{job="bft"}', values: 0x4 1x20}
      - {series: 'bft_damaged_records{job="bft"}', values: 0x4 2x20}
      - {series: 'bft_disk_free_bytes{job="bft"}', values: 50000000000x4 500000000x20}
      - {series: 'bft_disk_full{job="bft"}', values: 0x4 1x20}
      - {series: 'bft_disk_flush_seconds_bucket{job="bft",le="0.001"}', values: 0+100x4 400x20}
      - {series: 'bft_disk_flush_seconds_bucket{job="bft",le="0.128"}', values: 0+100x25}
      - {series: 'bft_disk_flush_seconds_bucket{job="bft",le="+Inf"}', values: 0+100x25}
      - {series: 'bft_tiering_failing{job="bft"}', values: 0x4 1x20}
      - {series: 'bft_tiering_behind{job="bft"}', values: 0x4 1x20}
      - {series: 'bft_limit_used_ratio{job="bft",limit="key_streams"}', values: 0.4x4 0.5x20}
      - {series: 'bft_reload_failed{job="bft"}', values: 0x4 1x20}
      - {series: 'bft_log_dropped_lines_total{job="bft"}', values: 0x4 1+1x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="BftFallingBehind"}', value: 1}
          - {labels: '{alertname="BftEvidence"}', value: 1}
          - {labels: '{alertname="BftDamagedRecords"}', value: 1}
          - {labels: '{alertname="BftDiskFilling"}', value: 1}
          - {labels: '{alertname="BftDiskFull"}', value: 1}
          - {labels: '{alertname="BftSlowDisk"}', value: 1}
          - {labels: '{alertname="BftObjectStoreFailing"}', value: 1}
          - {labels: '{alertname="BftUploadsBehind"}', value: 1}
          - {labels: '{alertname="BftLimitHalfUsed"}', value: 1}
          - {labels: '{alertname="BftReloadFailed"}', value: 1}
          - {labels: '{alertname="BftLogDropped"}', value: 1}

  - name: An order stalls, and one orderer sees malformed records
    interval: 1m
    input_series:
      - {series: 'bft_order_lag_seconds{job="orderer",instance="o0"}', values: 0x4 31+60x9 0x10}
      - {series: 'bft_order_ignored_records_total{job="orderer",instance="o0"}', values: 0x4 1x20}
      # A short delay, a lag at the threshold, and a counter that a restart resets are no reasons for an alert.
      - {series: 'bft_order_lag_seconds{job="orderer",instance="o1"}', values: 0x4 45 30x19}
      - {series: 'bft_order_ignored_records_total{job="orderer",instance="o1"}', values: 7x4 0x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="BftOrderRecordsIgnored"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="BftOrderStalled"}', value: 1}
          - {labels: '{alertname="BftOrderRecordsIgnored"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []

  - name: All orderers are down, and only the witness sees the stall
    interval: 1m
    input_series:
      - {series: 'bft_orders_stalled_seconds{job="bft",instance="w0"}', values: 0x4 31+60x9 0x10}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples:
          - {labels: '{alertname="BftOrderStalled"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []

  - name: One share grows by a hundredth each hour, one is full by design, and one stays small
    interval: 1m
    input_series:
      - {series: 'bft_share_used_ratio{job="bft",instance="w0",share="append_only_orders"}', values: 0+0.000167x5600}
      - {series: 'bft_share_used_ratio{job="bft",instance="w0",share="messages"}', values: 1x5600}
      - {series: 'bft_share_used_ratio{job="bft",instance="w0",share="orders"}', values: 0.3x5600}
    promql_expr_test:
      - expr: count by (alertname, share) (ALERTS{alertstate="firing"})
        eval_time: 20h
        exp_samples:
          - {labels: '{alertname="BftShareFilling",share="messages"}', value: 1}
      - expr: count by (alertname, share) (ALERTS{alertstate="firing"})
        eval_time: 30h
        exp_samples:
          - {labels: '{alertname="BftShareFilling",share="messages"}', value: 1}
          - {labels: '{alertname="BftShareFilling",share="append_only_orders"}', value: 1}
      - expr: count by (share) (ALERTS{alertname="BftShareNearlyFull",alertstate="firing"})
        eval_time: 92h
        exp_samples:
          - {labels: '{share="append_only_orders"}', value: 1}

  - name: The doctor stops
    interval: 1m
    input_series:
      - {series: 'bft_doctor_checked_timestamp_seconds{job="doctor"}', values: 0+60x4 stale}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples: [{labels: '{alertname="BftDoctorStale"}', value: 1}]
