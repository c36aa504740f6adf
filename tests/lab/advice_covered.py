"""For each code, the test, usually in the lab, that causes the problem and follows its advice."""

from tinysns.domain.problems import Code

_WHY = "tests/lab/test_why.py"
_BY_COMMANDS = f"{_WHY}::test_why_names_the_cause_and_its_advice_repairs_it"
_PLAYBOOKS = "tests/lab/test_why_playbooks.py"
_BY_DEPLOY = f"{_PLAYBOOKS}::test_one_deploy_repairs_the_files_of_all_hosts"
_OF_MEMBERS = f"{_PLAYBOOKS}::test_a_removed_host_is_cleaned_and_an_interrupted_addition_is_completed"
_REPAIR = "tests/integration/test_repair.py"
_BY_LIMIT = "tests/integration/test_stub_overload.py::test_with_the_setting_twice_the_load_leaves_most_of_the_goodput"

COVERED: dict[Code, str] = {
    Code.DATA_REPAIRED: f"{_REPAIR}::test_the_scan_finds_a_cold_page_and_its_repair_is_reported_until_cleared",
    Code.OVERLOADED: _BY_LIMIT,
    Code.WRITES_OVERLOADED: _BY_LIMIT,
    Code.SETTINGS_UNUSABLE: _BY_DEPLOY,
    Code.CERTIFICATES_UNUSABLE: _BY_DEPLOY,
    Code.RELEASE_DAMAGED: _BY_DEPLOY,
    Code.LIBRARY_REFUSED: _BY_COMMANDS,
    Code.PORT_TAKEN: _BY_COMMANDS,
    Code.ADDRESS_MISSING: _BY_COMMANDS,
    Code.PERMISSION_DENIED: _BY_COMMANDS,
    Code.DISK_READ_ONLY: _BY_COMMANDS,
    Code.DISK_FULL: _BY_COMMANDS,
    Code.FILE_LIMIT: _BY_COMMANDS,
    Code.DATA_FOLDER_MISSING: _BY_COMMANDS,
    Code.DATA_FOLDER_MOVED: _BY_DEPLOY,
    Code.DATA_FOLDER_EMPTY: (
        "tests/lab/test_deploy.py::test_a_lost_disk_is_replaced_and_then_its_host_and_the_router_move"
    ),
    Code.DATA_DAMAGED: f"{_PLAYBOOKS}::test_damaged_data_behind_a_link_is_rebuilt_on_the_same_disk",
    Code.DATA_DIFFERS: f"{_PLAYBOOKS}::test_an_edited_database_is_left_out_of_backups_and_rebuilt",
    Code.DATA_OUTDATED: f"{_PLAYBOOKS}::test_an_older_copy_is_rebuilt",
    Code.ONLY_COPY_DAMAGED: f"{_PLAYBOOKS}::test_the_only_copy_is_restored_from_a_backup",
    Code.DATA_OF_OTHER_MEMBER: _BY_DEPLOY,
    Code.LINK_UNSTABLE: f"{_WHY}::test_a_master_that_large_packets_do_not_reach_is_unhealthy_until_the_repair",
    Code.NOT_ADDED: _OF_MEMBERS,
    Code.REMOVED: _OF_MEMBERS,
    Code.ROUTER_REFUSES: _BY_DEPLOY,
    Code.VOTERS_DOWN_OR_CUT_OFF: _BY_COMMANDS,
    Code.MEMBERS_DIFFER: _OF_MEMBERS,
    Code.REPLACED: f"{_PLAYBOOKS}::test_the_old_machine_of_a_replaced_host_is_switched_off",
    Code.UNIT_STOPPED: _BY_COMMANDS,
    Code.UNIT_MASKED: _BY_DEPLOY,
    Code.UNIT_ENDED: f"{_WHY}::test_a_unit_without_its_user_pauses_shows_the_evidence_and_recovers",
    Code.THREAD_LIMIT: _BY_COMMANDS,
    Code.PORT_BLOCKED: _BY_COMMANDS,
    Code.INTERFACE_DOWN: _BY_COMMANDS,
}
