# Prometheus alert rules for Hafen. They expect one job for each cluster, with all its hosts as targets.
# Every host reports the whole cluster. A host without quorum may be out of date, so the rules about the cluster ignore it.
groups:
  - name: hafen-cluster
    rules:
      - alert: HafenHostNotScraped
        expr: up{job=~".*hafen.*"} == 0 or (up == 0 and on (job) last_over_time(hafen_up[1d]))
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no metrics. Check the host, its daemon, its web console and the token."
      - alert: HafenDaemonDown
        expr: hafen_up == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The daemon of {{ $labels.instance }} does not answer."
      - alert: HafenNoQuorum
        expr: >-
          count by (job) (up{job=~".*hafen.*"} or last_over_time(hafen_up[1d]))
          unless on (job) hafen_quorate == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No host of {{ $labels.job }} reports quorum."
      - alert: HafenVmRanTwice
        expr: max by (job) (hafen_alarms) > 0
        labels: {severity: critical}
        annotations:
          summary: "A resource of {{ $labels.job }} ran on several hosts at once. See `hafen alarm`."
      - alert: HafenNotProtected
        expr: max by (job) (hafen_protection_gaps and on (job, instance) hafen_quorate == 1) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} would not recover from every failure. See `hafen status`."
      - alert: HafenLeaseProblem
        expr: max by (job) (hafen_lease_problems) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The lease of {{ $labels.job }} has a problem. See `hafen status`."
      - alert: HafenTaskHalted
        expr: max by (job) (hafen_tasks{state="halted"} and on (job, instance) hafen_quorate == 1) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A task of {{ $labels.job }} waits to be resumed or cancelled. See `hafen task list`."
      - alert: HafenTaskFailed
        expr: time() - max by (job, kind) (hafen_task_last_failure_timestamp_seconds) < 1800
        labels: {severity: warning}
        annotations:
          summary: "A {{ $labels.kind }} task has failed. See `hafen task list`."

  - name: hafen-hosts
    rules:
      - alert: HafenHostLost
        expr: max by (job, host) (hafen_host_info{state=~"unclean|daemon lost"} and on (job, instance) hafen_quorate == 1)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.host }} is lost and not fenced, so its VMs are not recovered."
      - alert: HafenHostOffline
        expr: max by (job, host) (hafen_host_info{state="offline"} and on (job, instance) hafen_quorate == 1)
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.host }} is offline."
      - alert: HafenHostFenced
        expr: max by (job, host) (increase(hafen_fencings_total{result="succeeded"}[30m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.host }} was fenced. See `hafen events`."
      - alert: HafenFencingFailed
        expr: max by (job, host) (increase(hafen_fencings_total{result="failed"}[30m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "Fencing {{ $labels.host }} has failed. See `hafen status`."
      - alert: HafenHostMustNotFail
        # The figure is missing for a moment when the hosts or the coordinator change.
        expr: max by (job, host) (max_over_time(hafen_host_may_fail[5m])) == 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Some VMs would not run after the loss of {{ $labels.host }}. See `hafen capacity`."
      - alert: HafenHostMemoryLow
        expr: min by (job, host) (hafen_host_available_bytes / hafen_host_memory_bytes) < 0.03
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.host }} has less than 3% of its memory left."
      - alert: HafenStorageLost
        expr: count by (job, host) (hafen_storage_fault and on (job, instance) hafen_quorate == 1)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.host }} cannot read some storage. See `hafen status`."
      - alert: HafenBridgeFailed
        expr: max by (job, host, bridge) (hafen_bridge_fault and on (job, instance) hafen_quorate == 1)
        labels: {severity: warning}
        annotations:
          summary: "The bridge {{ $labels.bridge }} fails on {{ $labels.host }}. See `hafen status`."
      - alert: HafenLoadNotSampled
        expr: hafen_load_sampled == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot read the load of its VMs. Check its storage and its hypervisor."

  - name: hafen-vms
    rules:
      - alert: HafenVmDown
        expr: >-
          max by (job, vm) (
            (hafen_vm_should_run == 1 unless on (job, instance, vm) (hafen_vm_running == 1 or hafen_vm_paused))
            and on (job, instance) hafen_quorate == 1
          )
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.vm }} should run, but does not. See `hafen status`."
      - alert: HafenVmNotWorking
        expr: max by (job, vm, cause) (hafen_vm_impaired and on (job, instance) hafen_quorate == 1)
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.vm }} is active, but does not work ({{ $labels.cause }}). See `hafen status`."
      - alert: HafenGuestReset
        expr: max by (job, vm) (hafen_guest_resets) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.vm }} was restarted in the last hour, because its guest had failed."
      - alert: HafenVmStorageFailed
        # The monitor resumes such a VM again and again, so the pause has gaps.
        expr: max by (job, vm) (max_over_time(hafen_vm_paused{reason="io-error"}[2m]))
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.vm }} is paused, because its storage is full or has failed."
      - alert: HafenVmPaused
        expr: max by (job, vm) (hafen_vm_paused{reason!="io-error"} and on (job, instance) hafen_quorate == 1)
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.vm }} is paused."
      - alert: HafenBackupOverdue
        expr: max by (job, kind, vm, target) (hafen_backup_overdue)
        labels: {severity: warning}
        annotations:
          summary: "The last good backup of {{ or $labels.vm $labels.kind }} on {{ $labels.target }} is too old. See `hafen backup status`."
      - alert: HafenBackupFailed
        expr: time() - max by (job, kind, vm, target) (hafen_backup_last_failure_timestamp_seconds) < 86400
        labels: {severity: warning}
        annotations:
          summary: "The backup job {{ or $labels.vm $labels.kind }} on {{ $labels.target }} has failed. See `hafen backup status`."
      - alert: HafenMigrationFailed
        expr: max by (job) (increase(hafen_migrations_total{result="failed"}[30m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "A live migration in {{ $labels.job }} has failed. See `hafen events`."
      - alert: HafenVmDisksSlow
        expr: >-
          sum by (job, vm) (rate(hafen_vm_disk_time_seconds_total[5m]))
          / sum by (job, vm) (rate(hafen_vm_disk_operations_total[5m])) > 0.2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disks of {{ $labels.vm }} take more than 200 ms for an operation."
