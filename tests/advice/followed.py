"""The codes whose advice test_following.py follows."""

from tinysns.domain.problems import Code

FOLLOWED = {
    Code.PORT_TAKEN: "test_ending_the_listed_process_frees_a_port",
    Code.DATA_FOLDER_MISSING: "test_a_master_starts_when_its_data_folder_is_back",
    Code.MEMBERSHIP_DAMAGED: "test_a_master_starts_with_a_restored_membership",
    Code.INCARNATION_DAMAGED: "test_a_master_starts_with_an_incarnation_above_those_in_its_journal",
    Code.STATE_LOCKED: "test_ending_the_named_process_unlocks_the_database",
    Code.ALREADY_RUNNING: "test_a_master_starts_when_the_other_process_has_ended",
    Code.DISK_FULL: "test_deleting_the_listed_files_repairs_a_full_disk",
    Code.INODES_USED_UP: "test_deleting_the_listed_files_frees_inodes",
    Code.QUORUM_LACKS_SPACE: "test_the_named_hosts_explain_a_quorum_without_space",
    Code.VOTERS_DOWN: "test_bringing_back_the_named_voters_restores_the_quorum",
    Code.HOST_SILENT: "test_starting_a_silent_host_repairs_it",
    Code.NETWORK_CUT: "test_emptying_the_folder_of_cuts_reconnects_a_host",
}
