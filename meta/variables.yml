# The variables that playbooks and sns-chaos read, and that no role declares. scripts/write_references lists them.
# They have the form of the roles' argument specs, and plugins/plugin_utils/preflight/settings.py checks both.
# A playbook checks only the variables that it names in `invocation_uses` (playbooks/parts/check_invocation.yml).
#
# Three more keys exist only here:
#   also_valid           values that work, but that no message recommends
#   is_safeguard         without this variable, the playbook does more, so a misspelled name is an error
#   type: raw            any value; the code that reads it checks it
backup_folder:
  type: path
  default: backups
  also_valid: [""]  # the current directory
  description: Output directory of `backup.yml` on the control machine
backup_room:
  type: raw
  default: /var/tmp
  description: Staging directory on the host for backup and restore; must be writable by your SSH user
chaos_cluster:
  type: raw
  description: Id of the cluster into which `sns-chaos` may inject faults
collect_logs_folder:
  type: path
  default: build/logs
  also_valid: [""]
  description: Output directory of `collect_logs.yml` on the control machine
collect_logs_since:
  type: raw
  default: -1h
  description: Start of the collected logs, in `journalctl` syntax
destroy_confirm:
  type: bool
  also_valid: &unset ["", none, "n", f, "false", "no", "off", "0"]
  description: '`yes` lets `destroy.yml` delete the service and its data'
move_hosts:
  type: raw
  description: Hosts that a deploy may move between `masters` and `readers`
power_off:
  type: raw
  description: Command on the control machine that powers this host off, for `sns-chaos`
power_off_all:
  type: raw
  description: Command that powers all hosts off simultaneously
power_on:
  type: raw
  description: Command that powers this host on
remove_hosts:
  type: raw
  description: Hosts that a deploy may remove, with their data
replace_discard:
  type: bool
  also_valid: *unset
  description: '`yes` lets `replace.yml` delete unusable data'
replace_host:
  type: raw
  description: Hosts that `replace.yml` replaces
restore_from:
  type: path
  description: Backup that `restore.yml` restores
restore_replaces:
  type: raw
  description: Id of the cluster whose data `restore.yml` may replace
retention_confirm:
  type: raw
  description: The retention limit, to confirm that it may delete stored posts
rotate_until:
  type: str
  choices: [introduce, retire]
  default: retire
  also_valid:  # these run every step
    ["", none, "n", f, "false", "no", "off", "0", never, retire, all, complete, completed, done, end, finish, finished,
     full, last]
  is_safeguard: true
  description: >-
    Last step of `rotate_certificates.yml`: processes trust both CAs (`introduce`), or only the new one (`retire`)
skip_unreachable:
  type: bool
  default: false
  also_valid: *unset
  description: Continue without unreachable hosts
upgrade_budget_ms:
  type: float
  default: 5000
  description: Longest client pause before `upgrade.yml` rolls back
verify_seconds:
  type: float
  default: 60
  description: Number of checks, 1 s apart, for a healthy cluster at a playbook's end
