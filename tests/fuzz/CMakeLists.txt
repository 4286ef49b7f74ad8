# Every <name>_fuzz.cc defines LLVMFuzzerTestOneInput. With TANIST_FUZZ it becomes a libFuzzer
# program; otherwise replay_main.cc runs it once over its corpus (corpus/<name>) and over the
# golden files, so that what fuzzing found once is tested in every build.
file(GLOB fuzz_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*_fuzz.cc)
# A target needs the libraries of the folder it fuzzes; those that exist are linked.
set(fuzz_libraries)
foreach(name node archive http peer adapters core sync apply receive ship wire capture log members config shm sqlite os base)
  if(TARGET tanist_${name})
    list(APPEND fuzz_libraries tanist_${name})
  endif()
endforeach()
foreach(source ${fuzz_sources})
  get_filename_component(name ${source} NAME_WE)
  string(REGEX REPLACE "_fuzz$" "" subject ${name})
  if(TANIST_FUZZ)
    add_executable(${name} ${source})
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
    target_compile_options(${name} PRIVATE -fsanitize=fuzzer)
  else()
    add_executable(${name} ${source} replay_main.cc)
    add_test(NAME ${name}_replay COMMAND ${name} ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${subject}
                                         ${CMAKE_SOURCE_DIR}/tests/golden)
    set_tests_properties(${name}_replay PROPERTIES LABELS unit TIMEOUT 60)
    set_property(GLOBAL APPEND PROPERTY TANIST_QUICK ${name})
  endif()
  target_link_libraries(${name} PRIVATE ${fuzz_libraries})
endforeach()
