# Failover with real processes in network namespaces; see docs/testing.md, "failover".
if(NOT TARGET test_programs OR NOT TARGET tanistd OR NOT TARGET tanist OR NOT TARGET tanist_so)
  return()
endif()

add_compile_options(${TANIST_TEST_OPTIONS})
add_library(failover_history STATIC history.cc)
target_include_directories(failover_history PUBLIC ${CMAKE_SOURCE_DIR})
add_executable(failover_history_test history_test.cc)
target_link_libraries(failover_history_test PRIVATE failover_history test_main)
add_test(NAME failover_history COMMAND failover_history_test)
set_property(GLOBAL APPEND PROPERTY TANIST_QUICK failover_history_test failover_main)
set_tests_properties(failover_history PROPERTIES LABELS unit TIMEOUT 60)

add_library(failover_parts STATIC cluster.cc network.cc post_mortem.cc program.cc verdict.cc)
target_include_directories(failover_parts SYSTEM PUBLIC ${JSON_INCLUDE})
target_link_libraries(failover_parts PUBLIC failover_history test_programs PRIVATE tanist_sqlite)
add_executable(failover_client client_main.cc)
target_link_libraries(failover_client PRIVATE test_programs tanist_status tanist_members)
add_executable(failover_main failover_main.cc)
target_link_libraries(failover_main PRIVATE failover_parts)
add_executable(failover_bench bench_main.cc)
target_link_libraries(failover_bench PRIVATE failover_parts)
add_dependencies(failover_bench failover_client tanistd tanist tanist_so)
add_dependencies(failover_main failover_client tanistd tanist tanist_so)

# Wall clocks that a test steps.
if(NOT TANIST_SANITIZE)
  add_library(clock_layer MODULE clock_layer.cc)
  set_target_properties(clock_layer PROPERTIES PREFIX "")
  target_link_libraries(clock_layer PRIVATE ${CMAKE_DL_LIBS})
  add_dependencies(failover_main clock_layer)
endif()

# Killed at the n-th step; the layer that counts is not there in the sanitizers' builds.
if(TARGET crash_parts)
  add_executable(failover_steps steps_main.cc)
  target_link_libraries(failover_steps PRIVATE failover_parts crash_parts)
  add_dependencies(failover_steps failover_client crash_layer tanistd tanist tanist_so)
  # Two of the steps of each act and victim. The whole is a command of docs/testing.md.
  add_test(NAME failover_steps COMMAND failover_steps --build ${CMAKE_BINARY_DIR} --stride 23
           --plays 2 --failover automatic --settings "failover_profile = \"lan\"")
  # Where nobody votes: around the step at which the promoted node's file names it the primary.
  add_test(NAME failover_steps_by_hand COMMAND failover_steps --build ${CMAKE_BINARY_DIR}
           --acts takeover --victims next --first 15 --stride 3 --plays 4 --old-first 100)
  set_tests_properties(failover_steps failover_steps_by_hand PROPERTIES LABELS failover TIMEOUT 600
                       SKIP_RETURN_CODE 77 RUN_SERIAL ON)
endif()

# Across machines a manual primary hands over at SIGTERM without being told to.
add_test(NAME failover_stop COMMAND failover_bench --build ${CMAKE_BINARY_DIR} --part stop --runs 3)
add_test(NAME failover_async COMMAND failover_main --build ${CMAKE_BINARY_DIR})
add_test(NAME failover_durable COMMAND failover_main --build ${CMAKE_BINARY_DIR} --ack durable:1)
add_test(NAME failover_automatic COMMAND failover_main --build ${CMAKE_BINARY_DIR} --ack durable:1
         --failover automatic --settings "failover_profile = \"lan\"" --seconds 120)
set_tests_properties(failover_stop failover_async failover_durable failover_automatic
                     PROPERTIES LABELS failover TIMEOUT 600 SKIP_RETURN_CODE 77 RUN_SERIAL ON)
set_tests_properties(failover_durable PROPERTIES LABELS "failover;promise")
