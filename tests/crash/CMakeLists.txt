# Crashes at every step: real processes, a preloaded layer that counts their steps and keeps a
# journal of their files; see docs/testing.md, "crash". A sanitizer's runtime must be the first
# preloaded library, so its builds are without these.
if(TANIST_SANITIZE OR NOT TARGET test_programs OR NOT TARGET tanistd OR NOT TARGET tanist_so)
  return()
endif()

add_library(crash_layer MODULE layer.cc)
set_target_properties(crash_layer PROPERTIES PREFIX "")
target_include_directories(crash_layer PRIVATE ${CMAKE_SOURCE_DIR})
# It defines open() and its kin, which fortified headers would turn into other functions.
target_compile_options(crash_layer PRIVATE -U_FORTIFY_SOURCE)
target_link_libraries(crash_layer PRIVATE Threads::Threads ${CMAKE_DL_LIBS})

add_compile_options(-Og)
add_library(crash_parts STATIC disk.cc machine.cc ledger.cc)
target_link_libraries(crash_parts PUBLIC test_programs)
add_executable(crash_writer writer_main.cc step_vfs.cc)
add_executable(crash_reader reader_main.cc)
add_executable(crash_main crash_main.cc rig.cc)
target_link_libraries(crash_main PRIVATE tanist_log)
foreach(program crash_writer crash_reader crash_main)
  target_link_libraries(${program} PRIVATE crash_parts ${CMAKE_DL_LIBS})
endforeach()
add_dependencies(crash_main crash_layer crash_writer crash_reader tanistd tanist tanist_so)
# A stride of steps: the short form. The whole matrix is a command of docs/testing.md.
add_test(NAME crash_kill COMMAND crash_main --build ${CMAKE_BINARY_DIR} --stride 61 --blows kill
         --modes async,before_visible,pipelined --syncs NORMAL --pages 4096)
add_test(NAME crash_power COMMAND crash_main --build ${CMAKE_BINARY_DIR} --stride 61 --blows power
         --pages 512,4096)
# A replica whose log and whose sync are encrypted at rest, from empty.
add_test(NAME crash_sealed COMMAND crash_main --build ${CMAKE_BINARY_DIR} --stride 13 --sealed 1
         --victims newborn --syncs NORMAL --pages 4096)
add_test(NAME crash_twice COMMAND crash_main --build ${CMAKE_BINARY_DIR} --stride 7 --plays 12 --pages 512
         --blows kill+power,power+power --victims engine,replica --modes before_visible --syncs NORMAL)
set_tests_properties(crash_kill crash_power crash_twice crash_sealed PROPERTIES LABELS crash TIMEOUT 600)
set_tests_properties(crash_kill PROPERTIES LABELS "crash;promise")
set_property(GLOBAL APPEND PROPERTY TANIST_QUICK crash_main)

add_executable(crash_probe probe_main.cc)
add_executable(crash_keeper keeper_main.cc)
target_link_libraries(crash_keeper PRIVATE crash_parts tanist_apply tanist_adapters)
add_executable(crash_applier applier_main.cc)
target_link_libraries(crash_applier PRIVATE crash_parts tanist_apply)
add_executable(crash_disk_test disk_test.cc kept_test.cc wal_restart_test.cc)
target_link_libraries(crash_disk_test PRIVATE crash_parts test_main tanist_log)
target_compile_definitions(crash_disk_test PRIVATE TANIST_CRASH_DIR="${CMAKE_CURRENT_BINARY_DIR}")
add_dependencies(crash_disk_test crash_layer crash_probe crash_keeper crash_applier)
add_test(NAME crash_disk COMMAND crash_disk_test)
set_tests_properties(crash_disk PROPERTIES LABELS crash TIMEOUT 600)
