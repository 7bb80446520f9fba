# Unit tests of the rules: promtool test rules alerts.test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: a problem of the lease alerts only if it lasts
    interval: 1m
    input_series:
      - {series: 'hafen_lease_problems{job="c",instance="a"}', values: 0 1 0 1x5}
    alert_rule_test:
      - {alertname: HafenLeaseProblem, eval_time: 3m}
      - alertname: HafenLeaseProblem
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: c, severity: warning}
            exp_annotations: {summary: "The lease of c has a problem. See `hafen status`."}
  - name: an old backup alerts, and a failure until the next success
    interval: 1m
    input_series:
      - {series: 'hafen_backup_overdue{job="c",instance="a",kind="vm",vm="web",target="nas"}', values: 1x5}
      - {series: 'hafen_backup_last_failure_timestamp_seconds{job="c",instance="a",kind="verify",target="nas"}', values: 0 0 stale}
    alert_rule_test:
      - alertname: HafenBackupOverdue
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: c, kind: vm, vm: web, target: nas, severity: warning}
            exp_annotations: {summary: "The last good backup of web on nas is too old. See `hafen backup status`."}
      - alertname: HafenBackupFailed
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: c, kind: verify, target: nas, severity: warning}
            exp_annotations: {summary: "The backup job verify on nas has failed. See `hafen backup status`."}
      - {alertname: HafenBackupFailed, eval_time: 3m}
  - name: only a VM that should run and stays down alerts, as the hosts with quorum see it
    interval: 1m
    input_series:
      - {series: 'hafen_quorate{job="c",instance="a"}', values: 1x70}
      - {series: 'hafen_quorate{job="c",instance="b"}', values: 0x70}
      - {series: 'hafen_vm_should_run{job="c",instance="a",vm="down"}', values: 1x70}
      - {series: 'hafen_vm_running{job="c",instance="a",vm="down"}', values: 1 0x70}
      - {series: 'hafen_vm_should_run{job="c",instance="a",vm="off"}', values: 0x70}
      - {series: 'hafen_vm_running{job="c",instance="a",vm="off"}', values: 0x70}
      - {series: 'hafen_vm_should_run{job="c",instance="a",vm="recovered"}', values: 1x70}
      - {series: 'hafen_vm_running{job="c",instance="a",vm="recovered"}', values: 1 0 0 1x70}
      - {series: 'hafen_vm_should_run{job="c",instance="b",vm="recovered"}', values: 1x70}
      - {series: 'hafen_vm_running{job="c",instance="b",vm="recovered"}', values: 0x70}
      - {series: 'hafen_vm_should_run{job="c",instance="a",vm="paused"}', values: 1x70}
      - {series: 'hafen_vm_running{job="c",instance="a",vm="paused"}', values: 0x70}
      - {series: 'hafen_vm_paused{job="c",instance="a",vm="paused",reason="user"}', values: 1x70}
      - {series: 'hafen_vm_paused{job="c",instance="a",vm="full",reason="io-error"}', values: 1 stale 1 stale}
    alert_rule_test:
      - {alertname: HafenVmDown, eval_time: 3m}
      - alertname: HafenVmDown
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: c, vm: down, severity: critical}
            exp_annotations: {summary: "down should run, but does not. See `hafen status`."}
      - {alertname: HafenVmPaused, eval_time: 29m}
      - alertname: HafenVmPaused
        eval_time: 31m
        exp_alerts:
          - exp_labels: {job: c, vm: paused, severity: warning}
            exp_annotations: {summary: "paused is paused."}
      - alertname: HafenVmStorageFailed
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: c, vm: full, severity: critical}
            exp_annotations: {summary: "full is paused, because its storage is full or has failed."}
      - {alertname: HafenVmStorageFailed, eval_time: 9m}

  - name: lost storage, a lost network and a reset alert at once
    interval: 1m
    input_series:
      - {series: 'hafen_quorate{job="c",instance="a"}', values: 1x9}
      - {series: 'hafen_storage_fault{job="c",instance="a",host="h",storage="p",state="silent"}', values: _ 1 stale}
      - {series: 'hafen_storage_fault{job="c",instance="a",host="h",storage="q",state="gone"}', values: _ 1 stale}
      - {series: 'hafen_bridge_fault{job="c",instance="a",host="h",bridge="br0",state="isolated"}', values: _ 1 stale}
      - {series: 'hafen_vm_impaired{job="c",instance="a",vm="web",cause="storage"}', values: _ 1 stale}
      - {series: 'hafen_guest_resets{job="c",instance="a",vm="web"}', values: 0 1 0}
    alert_rule_test:
      - alertname: HafenStorageLost
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: c, host: h, severity: warning}
            exp_annotations: {summary: "h cannot read some storage. See `hafen status`."}
      - alertname: HafenBridgeFailed
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: c, host: h, bridge: br0, severity: warning}
            exp_annotations: {summary: "The bridge br0 fails on h. See `hafen status`."}
      - alertname: HafenVmNotWorking
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: c, vm: web, cause: storage, severity: critical}
            exp_annotations: {summary: "web is active, but does not work (storage). See `hafen status`."}
      - alertname: HafenGuestReset
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: c, vm: web, severity: warning}
            exp_annotations: {summary: "web was restarted in the last hour, because its guest had failed."}
      - {alertname: HafenVmNotWorking, eval_time: 3m}
      - {alertname: HafenGuestReset, eval_time: 3m}

  - name: all hosts are gone, and other jobs do not count
    interval: 1m
    input_series:
      - {series: 'up{job="c",instance="a"}', values: 1 1 0x20}
      - {series: 'hafen_up{job="c",instance="a"}', values: 1 1 stale}
      - {series: 'hafen_quorate{job="c",instance="a"}', values: 1 1 stale}
      - {series: 'up{job="other",instance="a"}', values: 0x20}
    alert_rule_test:
      - {alertname: HafenNoQuorum, eval_time: 1m}
      - alertname: HafenNoQuorum
        eval_time: 4m
        exp_alerts:
          - exp_labels: {job: c, severity: critical}
            exp_annotations: {summary: "No host of c reports quorum."}
      - alertname: HafenHostNotScraped
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job: c, instance: a, severity: warning}
            exp_annotations: {summary: "a has no metrics. Check the host, its daemon, its web console and the token."}

  - name: a host is lost, and fenced at the second attempt
    interval: 1m
    input_series:
      - {series: 'hafen_quorate{job="c",instance="a"}', values: 1x70}
      - {series: 'hafen_quorate{job="c",instance="b"}', values: 0x70}
      - {series: 'hafen_up{job="c",instance="a"}', values: 1x70}
      - {series: 'hafen_up{job="c",instance="b"}', values: 0x70}
      - {series: 'hafen_host_info{job="c",instance="a",host="b",state="unclean"}', values: 1x4 stale}
      - {series: 'hafen_host_info{job="c",instance="a",host="b",state="offline"}', values: _x5 1x60}
      - {series: 'hafen_host_info{job="c",instance="b",host="a",state="unclean"}', values: 1x70}
      - {series: 'hafen_fencings_total{job="c",instance="a",host="b",result="failed"}', values: 0 1x70}
      - {series: 'hafen_fencings_total{job="c",instance="a",host="b",result="succeeded"}', values: 0x4 1x70}
    alert_rule_test:
      - {alertname: HafenNoQuorum, eval_time: 3m}
      - alertname: HafenDaemonDown
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: c, instance: b, severity: critical}
            exp_annotations: {summary: "The daemon of b does not answer."}
      - alertname: HafenHostLost
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: c, host: b, severity: critical}
            exp_annotations: {summary: "b is lost and not fenced, so its VMs are not recovered."}
      - {alertname: HafenHostLost, eval_time: 6m}
      - alertname: HafenFencingFailed
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: c, host: b, severity: critical}
            exp_annotations: {summary: "Fencing b has failed. See `hafen status`."}
      - {alertname: HafenHostFenced, eval_time: 3m}
      - alertname: HafenHostFenced
        eval_time: 6m
        exp_alerts:
          - exp_labels: {job: c, host: b, severity: warning}
            exp_annotations: {summary: "b was fenced. See `hafen events`."}
      - {alertname: HafenHostFenced, eval_time: 40m}
      - alertname: HafenHostOffline
        eval_time: 40m
        exp_alerts:
          - exp_labels: {job: c, host: b, severity: warning}
            exp_annotations: {summary: "b is offline."}

  - name: a restart of the daemon is no failed migration
    interval: 1m
    input_series:
      - {series: 'hafen_migrations_total{job="c",instance="a",result="failed"}', values: 3x4 0x4 1x10}
    alert_rule_test:
      - {alertname: HafenMigrationFailed, eval_time: 8m}
      - alertname: HafenMigrationFailed
        eval_time: 12m
        exp_alerts:
          - exp_labels: {job: c, severity: warning}
            exp_annotations: {summary: "A live migration in c has failed. See `hafen events`."}

  - name: a lack of capacity outlasts a change of the coordinator
    interval: 1m
    input_series:
      - {series: 'hafen_host_may_fail{job="c",instance="a",host="a"}', values: 0x14 stale}
      - {series: 'hafen_host_may_fail{job="c",instance="b",host="a"}', values: _x17 0x30}
      - {series: 'hafen_host_may_fail{job="c",instance="a",host="b"}', values: 1x40}
    alert_rule_test:
      - {alertname: HafenHostMustNotFail, eval_time: 29m}
      - alertname: HafenHostMustNotFail
        eval_time: 31m
        exp_alerts:
          - exp_labels: {job: c, host: a, severity: warning}
            exp_annotations: {summary: "Some VMs would not run after the loss of a. See `hafen capacity`."}

  - name: tasks, alarms and protection
    interval: 1m
    input_series:
      - {series: 'hafen_quorate{job="c",instance="a"}', values: 1x70}
      - {series: 'hafen_quorate{job="c",instance="b"}', values: 0x70}
      - {series: 'hafen_tasks{job="c",instance="a",state="halted"}', values: 0 1x70}
      - {series: 'hafen_task_last_failure_timestamp_seconds{job="c",instance="a",kind="migrate"}', values: _ 60x70}
      - {series: 'hafen_alarms{job="c",instance="a"}', values: 0 1x70}
      - {series: 'hafen_protection_gaps{job="c",instance="a"}', values: 1x70}
    alert_rule_test:
      - {alertname: HafenTaskHalted, eval_time: 0m}
      - alertname: HafenTaskHalted
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: c, severity: warning}
            exp_annotations: {summary: "A task of c waits to be resumed or cancelled. See `hafen task list`."}
      - alertname: HafenTaskFailed
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: c, kind: migrate, severity: warning}
            exp_annotations: {summary: "A migrate task has failed. See `hafen task list`."}
      - {alertname: HafenTaskFailed, eval_time: 32m}
      - {alertname: HafenVmRanTwice, eval_time: 0m}
      - alertname: HafenVmRanTwice
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: c, severity: critical}
            exp_annotations: {summary: "A resource of c ran on several hosts at once. See `hafen alarm`."}
      - {alertname: HafenNotProtected, eval_time: 59m}
      - alertname: HafenNotProtected
        eval_time: 61m
        exp_alerts:
          - exp_labels: {job: c, severity: warning}
            exp_annotations: {summary: "c would not recover from every failure. See `hafen status`."}

  - name: load, where an idle disk is not slow
    interval: 1m
    input_series:
      - {series: 'hafen_vm_disk_time_seconds_total{job="c",instance="a",vm="slow"}', values: 0+30x20}
      - {series: 'hafen_vm_disk_operations_total{job="c",instance="a",vm="slow"}', values: 0+60x20}
      - {series: 'hafen_vm_disk_time_seconds_total{job="c",instance="a",vm="idle"}', values: 5x20}
      - {series: 'hafen_vm_disk_operations_total{job="c",instance="a",vm="idle"}', values: 1x20}
      - {series: 'hafen_host_available_bytes{job="c",instance="a",host="a"}', values: 2x20}
      - {series: 'hafen_host_memory_bytes{job="c",instance="a",host="a"}', values: 100x20}
      - {series: 'hafen_host_available_bytes{job="c",instance="a",host="b"}', values: 20x20}
      - {series: 'hafen_host_memory_bytes{job="c",instance="a",host="b"}', values: 100x20}
      - {series: 'hafen_load_sampled{job="c",instance="a"}', values: 1 0x20}
    alert_rule_test:
      - alertname: HafenVmDisksSlow
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, vm: slow, severity: warning}
            exp_annotations: {summary: "The disks of slow take more than 200 ms for an operation."}
      - alertname: HafenHostMemoryLow
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: c, host: a, severity: warning}
            exp_annotations: {summary: "a has less than 3% of its memory left."}
      - {alertname: HafenLoadNotSampled, eval_time: 3m}
      - alertname: HafenLoadNotSampled
        eval_time: 7m
        exp_alerts:
          - exp_labels: {job: c, instance: a, severity: warning}
            exp_annotations: {summary: "a cannot read the load of its VMs. Check its storage and its hypervisor."}
