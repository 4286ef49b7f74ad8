# The simulator: the failover core once more, with faults that can be planted (mutation.h).
set(CMAKE_UNITY_BUILD ${TANIST_UNITY})
add_library(tanist_failover_mutable STATIC ${failover_core_sources})
target_compile_definitions(tanist_failover_mutable PUBLIC TANIST_MUTATIONS)
target_include_directories(tanist_failover_mutable PUBLIC ${CMAKE_SOURCE_DIR})
target_link_libraries(tanist_failover_mutable PUBLIC tanist_base)
file(GLOB sim_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
add_executable(sim ${sim_sources})
target_link_libraries(sim PRIVATE tanist_failover_mutable)

# Short forms. The mutations one by one: each must be noticed, by this simulator, in under a minute.
add_test(NAME sim_seeds COMMAND sim --seeds 400)
add_test(NAME sim_repeats COMMAND sim --seeds 60 --seed 5000 --twice)
foreach(mutation no_log_check lsn_only majority_only ack_late vote_amnesia reuse_lsn solo_degrade
                 received_not_suspect no_barrier strengthen_early inherit_policy no_margin
                 forget_promise response_time handover_no_release same_generation
                 epoch_outlives_boot epoch_before_config vm_pause)
  add_test(NAME sim_notices_${mutation} COMMAND sim --mutation ${mutation} --quiet --seconds 60)
  list(APPEND sim_mutation_tests sim_notices_${mutation})
endforeach()
foreach(mutation shared_epochs series_no_wait series_gap write_unconfirmed)
  add_test(NAME sim_notices_${mutation} COMMAND sim --authority --mutation ${mutation} --quiet)
  list(APPEND sim_mutation_tests sim_notices_${mutation})
endforeach()
add_test(NAME sim_turns COMMAND sim --turns --seeds 400)
foreach(mutation list_unannounced rival_opens rival_changes rival_forgotten)
  add_test(NAME sim_notices_${mutation} COMMAND sim --turns --mutation ${mutation} --quiet --seconds 150)
  list(APPEND sim_mutation_tests sim_notices_${mutation})
endforeach()
set_property(GLOBAL APPEND PROPERTY TANIST_QUICK sim)
set_tests_properties(sim_seeds sim_repeats ${sim_mutation_tests} PROPERTIES LABELS sim TIMEOUT 180)
set_tests_properties(sim_seeds sim_turns PROPERTIES LABELS "sim;unit" TIMEOUT 180)
