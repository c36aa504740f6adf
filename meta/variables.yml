# The variables that playbooks and sns-chaos read, and that no role declares. scripts/write_references lists them.
# Only the playbooks in `only_for` evaluate such a variable. Its value may need another one that you pass only to them.
backup_folder:
  only_for: [backup]
  default: backups
  description: Folder on the control machine to which `backup.yml` saves
backup_room:
  only_for: [backup, restore]
  default: /var/tmp
  description: Folder on the host for the copy during a backup or restore; your SSH user must be able to write to it
chaos_cluster:
  only_for: [sns-chaos]
  description: Id of the cluster into which `sns-chaos` may inject faults
collect_logs_folder:
  only_for: [collect_logs]
  default: build/logs
  description: Folder on the control machine to which `collect_logs.yml` saves
collect_logs_since:
  only_for: [collect_logs]
  default: -1h
  description: 'Start of the collected logs, as a time for `journalctl`'
destroy_confirm:
  only_for: [destroy]
  description: '`yes` lets `destroy.yml` delete the service and its data'
move_hosts: {description: Hosts that a deploy may move between `masters` and `readers`}
power_off:
  only_for: [sns-chaos]
  description: 'Command on the control machine that switches this host off, for `sns-chaos`'
power_off_all:
  only_for: [sns-chaos]
  description: Command that switches all hosts off at one instant
power_on:
  only_for: [sns-chaos]
  description: Command that switches this host on
remove_hosts: {description: 'Hosts that a deploy may remove, with their data'}
replace_discard: {description: '`yes` lets `replace.yml` delete data that cannot be used'}
replace_host: {description: Hosts that `replace.yml` replaces}
restore_from:
  only_for: [restore]
  description: Backup that `restore.yml` restores
restore_replaces:
  only_for: [restore]
  description: Id of the cluster whose data `restore.yml` may replace
rotate_until:
  only_for: [rotate_certificates]
  description: '`introduce` ends `rotate_certificates.yml` when all processes also trust the new CA'
skip_unreachable: {default: false, description: Continue without hosts that do not answer}
upgrade_budget_ms:
  only_for: [upgrade]
  default: 5000
  description: Longest pause of a client in ms before `upgrade.yml` rolls back
verify_seconds:
  default: 60
  description: >-
    Least number of seconds that a playbook waits at its end for a healthy cluster. It repeats its check this many
    times, with pauses of 1 s
