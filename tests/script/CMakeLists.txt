# Tests that are scripts: what a user's shell sees. Exit 77 means that the machine lacks something
# the script names.
function(script_test name)
  add_test(NAME script_${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/${name} ${CMAKE_BINARY_DIR})
  set_tests_properties(script_${name} PROPERTIES LABELS script TIMEOUT 300 SKIP_RETURN_CODE 77)
endfunction()

# The label `example` is part of `./tests/run`, so its tests install nothing.
function(example_test label folder)
  string(JOIN _ name example ${folder} ${ARGN})
  add_test(NAME ${name}
           COMMAND ${CMAKE_SOURCE_DIR}/examples/${folder}/run ${CMAKE_BINARY_DIR} ${ARGN})
  set_tests_properties(${name} PROPERTIES LABELS ${label} TIMEOUT 900 SKIP_RETURN_CODE 77)
endfunction()

if(TARGET manual)
  script_test(install)
  script_test(readme)
  script_test(demoted_open)
  foreach(name neighbours page terminal package portable upgrade witness)
    script_test(${name})
  endforeach()
  set_tests_properties(script_portable script_upgrade PROPERTIES TIMEOUT 3600)  # compile everything again
  add_test(NAME script_errors COMMAND ${CMAKE_SOURCE_DIR}/tests/tidy/errors --check)
  set_tests_properties(script_errors PROPERTIES LABELS script)
  foreach(name two-machines deploy three-nodes)
    example_test(example ${name})
  endforeach()
  foreach(name auto-failover haproxy keepalived primary-only monitoring bucket etcd kubernetes)
    example_test(script ${name})
  endforeach()
  foreach(kind bucket etcd kubernetes)
    add_test(NAME authority_${kind}
             COMMAND ${CMAKE_SOURCE_DIR}/tests/authority/faults ${CMAKE_BINARY_DIR} ${kind})
    set_tests_properties(authority_${kind} PROPERTIES LABELS script TIMEOUT 900 SKIP_RETURN_CODE 77)
  endforeach()
  foreach(name cases chaos differential outcomes)
    add_test(NAME group_${name} COMMAND ${CMAKE_SOURCE_DIR}/tests/group/${name} ${CMAKE_BINARY_DIR})
    set_tests_properties(group_${name} PROPERTIES LABELS script TIMEOUT 1800)
  endforeach()
  add_test(NAME group_basics COMMAND ${CMAKE_SOURCE_DIR}/tests/group/cases ${CMAKE_BINARY_DIR}
           a_hanging_stat_of_a_new
           every_page_size a_commit_that_waits a_fence_stops_all a_rotation a_discarded_migration
           spilled_savepoint overlapping_commits_let a_backlog_behind steady_writers_lock
           without_its_wals_follows a_split_moves costs_a_voter_no_commit
           an_unknown_schema_stops a_timeout_damages a_retry_that_changes program_has_reset
           from_its_copy_at behind_a_long_path idle_successor_cannot_sync
           a_failed_call_joins_no_former_wal parses_no_schema
           makes_no_database_behind repaired_although_its_wal a_recovery_hides_no
           writes_no_removed_wal hides_no_copy_from own_checkpoint_hides_no_copy
           two_threads_load two_threads_that_start fence_names_who_must_reopen
           engine_thread_that_finds engine_thread_sets
           a_comparison_ends_as daily_pass_finds daily_pass_waits creates_no_other
           hanging_read_of_a_wal earlier_wal_that_comes_back copied_into_a_new_archive
           close_of_a_moved_one keeps_no_commit_out fails_late_keeps_the_rule
           counts_on_no_replica_without idle_connection_loses_no not_archived_yet_gives
           killed_import list_no_other_one move_is_no_commit large_commits_of_a_crowd
           killed_crowd joins_a_late_crowd)
  set_tests_properties(group_basics PROPERTIES LABELS example TIMEOUT 900)
  foreach(framework django express rails)
    example_test(script web ${framework})
  endforeach()
  # Three ways into a program: it loads the extension, LD_PRELOAD, and from outside.
  add_test(NAME script_hosts
           COMMAND ${CMAKE_SOURCE_DIR}/tests/compat/hosts/run ${CMAKE_BINARY_DIR} python php fossil)
  set_tests_properties(script_hosts PROPERTIES LABELS example TIMEOUT 300 SKIP_RETURN_CODE 77)
endif()
