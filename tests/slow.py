"""Which command runs which test. conftest.py applies the markers, and test_slow.py checks this file.

An entry is a folder, a file or a test function below tests/.
"""

# `make test-quick` leaves these out. List a test here if it needs the compiled member, the lab, a browser or a
# compiler, or if it takes more than about two seconds.
SLOW = (
    # They need the compiled member or the lab.
    "integration",
    "lab",
    "local",
    "master",
    "native",
    "play",
    "replication",
    "bench/test_crowd.py::test_a_tiny_run_goes_on_after_a_failed_row",
    "bench/test_peers.py::test_a_run_measures_downtime_checks_all_posts_and_leaves_only_results",
    "chaos/test_first_screen.py",
    "chaos/test_kill.py",
    "chaos/test_local.py",
    "chaos/test_not_excused.py",
    "chaos/test_planted_bugs.py",
    "docs/test_pasted_commands.py",
    "storage/test_lockers.py",
    "test_bounds.py",
    "test_package.py",
    "test_programs.py",
    "test_slow.py::test_the_quick_tests_are_collected_without_the_member",
    # They run Ansible, a browser, or many processes.
    "ansible",
    "slave",
    "bench/test_command.py",
    "bench/test_evaluation.py",
    "bench/test_figures.py",
    "bench/test_scale.py",
    "bench/test_settings.py",
    "chaos/test_bare.py",
    "chaos/test_calibration.py",
    "chaos/test_crowd.py",
    "chaos/test_inventory.py",
    "chaos/test_lasting.py",
    "chaos/test_page.py",
    "chaos/test_report.py",
    "chaos/test_ssh.py",
    "chaos/test_stopped_reader.py",
    "chaos/test_traffic.py",
    "cli/test_terminal.py",
    "client/test_processes.py",
    "rpc/test_server.py::test_a_client_stays_connected_exactly_as_long_as_its_host_answers",
    # They try many random cases, or move much data.
    "chaos/test_compare.py",
    "chaos/test_follows.py::test_the_check_agrees_with_trying_all_orders",
    "cli/test_shell.py::test_many_posts_are_acknowledged_before_the_end",
    "client/test_faults.py",
    "course/test_on_masters.py::test_a_slow_client_is_bounded_and_catches_up",
    "course/test_on_routers.py::test_a_client_that_does_not_read_blocks_only_its_own_stream",
    "course/test_on_routers.py::test_posts_take_effect_once_and_in_order_whatever_masters_and_answers_are_lost",
    "course/test_timelines.py::test_a_client_that_ends_its_side_without_a_post_reads_on",
    "rpc/test_server.py::test_a_burst_of_calls_is_served_up_to_the_limit_and_refused_beyond_it",
    "service/test_crowd.py::test_after_a_kill_the_openings_are_at_most_twice_the_clients",
    "service/test_timelines.py::test_random_reconnects_on_random_members_while_posting_and_following",
    "service/test_timelines.py::test_a_slow_client_is_bounded_and_catches_up",
    "storage/test_copies.py::test_a_copy_made_while_entries_are_applied_is_one_state_of_the_log",
    "storage/test_durability.py::test_a_replay_after_a_kill_at_any_moment_gives_the_same_state",
    "storage/test_model.py::test_batches_and_restarts_change_nothing",
    "storage/test_retention.py::test_all_members_keep_the_same_newest_posts",
    "storage/test_retention.py::test_the_sweeper_keeps_up_with_many_small_authors",
    "storage/test_sessions.py::test_no_write_is_executed_twice_and_definite_failures_are_true",
    "storage/test_sessions.py::test_members_drop_the_same_sessions_whatever_their_batches",
    # They wait for timeouts.
    "cli/test_commands.py::test_the_hint_about_the_lab_appears_only_without_a_better_reason",
    "cli/test_probe.py",
    "cli/test_shell.py::test_an_unreachable_service_ends_the_shell_with_a_sentence",
    "client/test_routes.py::test_the_error_names_the_problem_with_the_routers",
    "client/test_sessions.py::test_post_all_reports_its_progress_on_failure",
    "client/test_timelines.py::test_a_slow_consumer_stops_the_service_instead_of_filling_its_memory",
    "client/test_waits.py::test_a_call_that_gives_up_waits_no_longer",
    "router/test_router.py::test_a_silent_master_is_removed_from_the_route",
)
QUICK_FILES = (  # in slow folders
    "ansible/test_disks.py",
    "ansible/test_members.py",
    "ansible/test_preflight.py",
    "ansible/test_roles.py",
    "play/test_slow_motion.py",
)

# `make test` leaves these to `make test-long`, which starts them in this order: keep the longest files first.
LONG = (
    "chaos/test_calibration.py::test_ten_times_the_length_takes_ten_times_the_work_and_little_more_memory",
    # They need the lab. `make test` has only lab/test_life.py.
    "lab/test_deploy.py",
    "lab/test_service.py",
    "lab/test_three_hosts.py",
    "lab/test_growth.py",
    "lab/test_operations.py",
    "lab/test_faults.py",
    "lab/test_whole_service.py",
    "lab/test_full_disks.py",
    "lab/test_why.py",
    "lab/test_logins.py",
    "lab/test_hosts.py",
    "lab/test_chaos_runner.py",
    # They run whole playbooks many times.
    "ansible/test_lost_hosts.py",
    "ansible/test_old_releases.py",
    # They install or compile programs, or start Java.
    "docs/test_pasted_commands.py",
    "test_package.py",
    "integration/test_zookeeper.py",
    "ansible/test_build_release.py",
    "ansible/test_collection.py::test_the_oldest_and_the_newest_control_machine_install_a_release_file",
    # They run the code of earlier releases.
    "integration/test_upgrade.py",
    "integration/test_mixed_releases.py",
    # It has thousands of clients.
    "integration/test_limits.py",
    # They test the tools that measure.
    "bench/test_crowd.py",
    "bench/test_peers.py",
    "bench/test_scale.py",
    "bench/test_evaluation.py",
)
NOT_LONG = ("lab/test_hosts.py::test_a_power_cut_keeps_only_synced_data",)  # lab/test_life.py relies on it


def is_slow(name: str) -> bool:
    """Return whether all tests of a folder, a file or a function are slow. `name` has the form of an entry."""
    return _is_listed(name, SLOW, QUICK_FILES)


def is_long(name: str) -> bool:
    return _is_listed(name, LONG, NOT_LONG)


def place_in_long(name: str) -> int:
    """Return the place of the test's entry. Tests without one come last."""
    return next((place for place, entry in enumerate(LONG) if _contains(entry, name)), len(LONG))


def _is_listed(name: str, entries: tuple[str, ...], exceptions: tuple[str, ...]) -> bool:
    if any(_contains(name, exception) or _contains(exception, name) for exception in exceptions):
        return False
    return any(_contains(entry, name) for entry in entries)


def _contains(outer: str, inner: str) -> bool:
    return inner == outer or inner.startswith((f"{outer}/", f"{outer}::"))
