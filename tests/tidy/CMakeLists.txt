# Rules of the house that a compiler does not know; see docs/testing.md, "tidy".
add_compile_options(-Og)
add_executable(tidy tidy_main.cc rules.cc source_file.cc)
target_include_directories(tidy PRIVATE ${CMAKE_SOURCE_DIR})
add_test(NAME tidy COMMAND tidy ${CMAKE_SOURCE_DIR})
set_tests_properties(tidy PROPERTIES LABELS tidy)
set_property(GLOBAL APPEND PROPERTY TANIST_QUICK tidy)
# The rules must be able to fail: a tree with one breach of each.
add_test(NAME tidy_notices COMMAND tidy ${CMAKE_CURRENT_SOURCE_DIR}/bad --expect-all)
set_tests_properties(tidy_notices PROPERTIES LABELS tidy)
if(TARGET tanist_so)
  add_test(NAME tidy_symbols COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/symbols.sh
                                     $<TARGET_FILE:tanist_so>)
  set_tests_properties(tidy_symbols PROPERTIES LABELS tidy)
endif()
# Other versions of clang-format break lines elsewhere; this is Debian 12's.
find_program(CLANG_FORMAT clang-format)
if(CLANG_FORMAT)
  execute_process(COMMAND ${CLANG_FORMAT} --version OUTPUT_VARIABLE version)
  if(version MATCHES "version 14\\.")
    add_test(NAME tidy_format COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/format ${CMAKE_SOURCE_DIR})
    set_tests_properties(tidy_format PROPERTIES LABELS tidy)
  endif()
endif()
