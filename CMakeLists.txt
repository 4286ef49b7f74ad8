# Tanist: an heir for every SQLite database.
#
# One static library per folder, in dependency order (docs/architecture.md); then the loadable
# extension, the daemon, the command line and the tests. Sources are found by folder, so adding a
# file needs no change here; adding a folder does.
cmake_minimum_required(VERSION 3.25)
project(tanist VERSION 0.1.0 LANGUAGES CXX)

option(TANIST_WERROR "warnings are errors" OFF)
option(TANIST_FUZZ "build the fuzz targets (clang)" OFF)
option(TANIST_TESTS "build the tests" ON)
option(TANIST_UNITY "compile the programs' sources in groups: a third of the time" ON)
set(TANIST_SANITIZE "" CACHE STRING "sanitizers, as for -fsanitize=")

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_CXX_VISIBILITY_PRESET hidden)
set(CMAKE_VISIBILITY_INLINES_HIDDEN ON)
find_program(CCACHE ccache)
if(CCACHE)
  # Without these two, ccache keeps nothing that uses a precompiled header.
  set(CMAKE_CXX_COMPILER_LAUNCHER env CCACHE_SLOPPINESS=pch_defines,time_macros ${CCACHE})
endif()

add_compile_definitions(TANIST_VERSION="${PROJECT_VERSION}")
add_compile_options(-Wall -Wextra -Wshadow -Wnon-virtual-dtor -Wold-style-cast -Woverloaded-virtual
                    -Wconversion -Wno-sign-conversion -Wimplicit-fallthrough)
if(TANIST_WERROR)
  # The development presets: warnings are errors, and the state machines check their invariants.
  add_compile_options(-Werror -UNDEBUG)
endif()
if(TANIST_SANITIZE)
  add_compile_options(-fsanitize=${TANIST_SANITIZE} -fno-omit-frame-pointer)
  if(TANIST_FUZZ)
    # A finding of the undefined sanitizer ends the run, so that libFuzzer keeps its input.
    add_compile_options(-fno-sanitize-recover=all)
  endif()
  add_link_options(-fsanitize=${TANIST_SANITIZE})
endif()
if(CMAKE_BUILD_TYPE STREQUAL "Release")
  add_compile_options(-O2 -D_FORTIFY_SOURCE=2 -fstack-protector-strong)
  add_link_options(-Wl,-z,relro,-z,now)
endif()

find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
pkg_check_modules(SQLITE REQUIRED IMPORTED_TARGET sqlite3)
pkg_check_modules(ZMQ REQUIRED IMPORTED_TARGET libzmq)
pkg_check_modules(CPPZMQ REQUIRED IMPORTED_TARGET cppzmq)
pkg_check_modules(SODIUM REQUIRED IMPORTED_TARGET libsodium)
pkg_check_modules(XXHASH REQUIRED IMPORTED_TARGET libxxhash)
pkg_check_modules(ZSTD REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(PUGIXML REQUIRED IMPORTED_TARGET pugixml)
# Only its header: replicator/store/http_client.h says why the library is loaded later.
pkg_check_modules(CURL REQUIRED libcurl>=7.87)
# Header-only: the shared libtomlplusplus would otherwise be loaded into every application.
find_path(TOMLPP_INCLUDE toml++/toml.h REQUIRED)
find_path(CLI11_INCLUDE CLI/CLI.hpp REQUIRED)
find_path(JSON_INCLUDE nlohmann/json.hpp REQUIRED)
if(TANIST_TESTS)
  find_package(doctest REQUIRED)
endif()

# clang-tidy wants one command a file: configure with -DTANIST_UNITY=OFF for it.
set(CMAKE_UNITY_BUILD ${TANIST_UNITY})
set(CMAKE_UNITY_BUILD_BATCH_SIZE 8)

# tanist_folder(<folder> [libraries...]) makes the library tanist_<last folder name>.
function(tanist_folder folder)
  get_filename_component(name ${folder} NAME)
  file(GLOB sources CONFIGURE_DEPENDS ${folder}/*.cc)
  add_library(tanist_${name} STATIC ${sources})
  target_include_directories(tanist_${name} PUBLIC ${CMAKE_SOURCE_DIR})
  target_include_directories(tanist_${name} SYSTEM PRIVATE ${JSON_INCLUDE})
  target_link_libraries(tanist_${name} PUBLIC ${ARGN} Threads::Threads)
endfunction()

# Who may use whom: tests/tidy/rules.cc says it of the includes, docs/architecture.md why.
tanist_folder(replicator/base PkgConfig::XXHASH)
tanist_folder(replicator/os tanist_base PkgConfig::SODIUM)
# Only sqlite/sqlite_linked.cc calls SQLite by name; everything else goes through the SqliteApi
# table, so that the same code runs in the daemon (libsqlite3) and in the application (its own).
# It stays an object of its own: the linker leaves it out of tanist.so, and libsqlite3 with it.
set_source_files_properties(replicator/sqlite/sqlite_linked.cc
                            PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
tanist_folder(replicator/sqlite tanist_os PkgConfig::SQLITE)
tanist_folder(replicator/log tanist_os)
tanist_folder(replicator/wire tanist_os PkgConfig::ZMQ PkgConfig::CPPZMQ)
tanist_folder(replicator/shm tanist_os)
tanist_folder(replicator/config tanist_os)
tanist_folder(replicator/members tanist_config)
tanist_folder(replicator/process tanist_config)
# An object of its own, so that the linker leaves it out of tanist.so.
set_source_files_properties(replicator/status/status_history.cc
                            PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
tanist_folder(replicator/status tanist_config tanist_shm)
tanist_folder(replicator/http tanist_status)
file(READ replicator/http/page.html page)
file(CONFIGURE OUTPUT generated/replicator/http/page.inc CONTENT "R\"page(@page@)page\"" @ONLY)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS replicator/http/page.html)
target_include_directories(tanist_http PRIVATE ${CMAKE_BINARY_DIR}/generated)
tanist_folder(replicator/apply tanist_log tanist_sqlite)
tanist_folder(replicator/sync tanist_wire tanist_apply)
tanist_folder(replicator/store tanist_config PkgConfig::PUGIXML ${CMAKE_DL_LIBS})
target_include_directories(tanist_store SYSTEM PRIVATE ${CURL_INCLUDE_DIRS})
tanist_folder(replicator/archive tanist_store tanist_sync tanist_shm tanist_members tanist_process
              PkgConfig::ZSTD)

# The failover protocol, pure; and what gives it a disk and a key.
tanist_folder(failover/core tanist_base)
file(GLOB failover_core_sources CONFIGURE_DEPENDS failover/core/*.cc)
add_library(tanist_failover ALIAS tanist_core)
tanist_folder(failover/adapters tanist_core tanist_os)

tanist_folder(replicator/peer tanist_core tanist_members tanist_process tanist_shm tanist_sync)
tanist_folder(replicator/primary/capture tanist_log tanist_sqlite tanist_shm)
tanist_folder(replicator/primary/ship tanist_wire tanist_log)
tanist_folder(replicator/primary/archive_command tanist_peer)
tanist_folder(replicator/primary tanist_capture tanist_ship tanist_archive_command tanist_archive
              tanist_peer tanist_status)
tanist_folder(replicator/replica/receive tanist_wire tanist_log)
tanist_folder(replicator/replica tanist_receive tanist_archive tanist_peer tanist_status)
tanist_folder(replicator/election tanist_adapters tanist_peer tanist_status)
tanist_folder(replicator/node tanist_primary tanist_replica tanist_election)

# Programs. Each is made when its sources are there.
if(EXISTS ${CMAKE_SOURCE_DIR}/extension/entry.cc)
  file(GLOB extension_sources CONFIGURE_DEPENDS extension/*.cc)
  add_library(tanist_so MODULE ${extension_sources})
  set_target_properties(tanist_so PROPERTIES PREFIX "" OUTPUT_NAME tanist)
  target_include_directories(tanist_so PRIVATE ${JSON_INCLUDE})
  target_link_libraries(tanist_so PRIVATE tanist_status tanist_members tanist_sqlite ${CMAKE_DL_LIBS})
  # The host's SQLite is used through sqlite3_api; linking one would bring a second copy.
  target_link_options(tanist_so PRIVATE -Wl,-z,nodelete -Wl,--exclude-libs,ALL -Wl,--as-needed
                      -Wl,--version-script=${CMAKE_SOURCE_DIR}/extension/tanist.map)
  set_target_properties(tanist_so PROPERTIES LINK_DEPENDS ${CMAKE_SOURCE_DIR}/extension/tanist.map)
  # Where the extension finds the daemon once both are installed.
  include(GNUInstallDirs)
  file(RELATIVE_PATH daemon_from_library ${CMAKE_INSTALL_FULL_LIBDIR} ${CMAKE_INSTALL_FULL_BINDIR}/tanistd)
  set_source_files_properties(extension/posix_engine_starter.cc PROPERTIES
    COMPILE_DEFINITIONS TANIST_DAEMON_FROM_LIBRARY="${daemon_from_library}")
endif()
if(EXISTS ${CMAKE_SOURCE_DIR}/replicator/tanistd_main.cc)
  add_executable(tanistd replicator/tanistd_main.cc)
  target_include_directories(tanistd PRIVATE ${CLI11_INCLUDE} ${JSON_INCLUDE})
  target_link_libraries(tanistd PRIVATE tanist_node tanist_http)
endif()
if(EXISTS ${CMAKE_SOURCE_DIR}/replicator/ship_thread_main.cc)
  # ship=thread: the engine as a module of its own, so that an application that does not ask for
  # it never loads libzmq.
  add_library(tanist_ship_so MODULE replicator/ship_thread_main.cc)
  set_target_properties(tanist_ship_so PROPERTIES PREFIX "" OUTPUT_NAME tanist-ship)
  target_link_libraries(tanist_ship_so PRIVATE tanist_node)
  target_link_options(tanist_ship_so PRIVATE -Wl,-z,nodelete -Wl,--exclude-libs,ALL -Wl,--as-needed)
endif()
if(EXISTS ${CMAKE_SOURCE_DIR}/failover/tanist_main.cc)
  file(GLOB_RECURSE tanist_sources CONFIGURE_DEPENDS failover/cli/*.cc)
  add_executable(tanist failover/tanist_main.cc ${tanist_sources})
  target_include_directories(tanist PRIVATE ${CLI11_INCLUDE} ${JSON_INCLUDE})
  target_link_libraries(tanist PRIVATE tanist_archive tanist_peer tanist_status tanist_adapters)
endif()

# No commit passes through this code. It is half of the build, and -Og saves a third of that.
foreach(target tanist tanistd tanist_config tanist_members tanist_process tanist_status tanist_http
               tanist_store tanist_archive_command tanist_node)
  target_compile_options(${target} PRIVATE -Og)
endforeach()

if(TARGET tanist AND TARGET tanistd AND TARGET tanist_so AND TARGET tanist_ship_so)
  include(examples/packaging/install.cmake)
endif()

if(TANIST_TESTS)
  enable_testing()
  set(CMAKE_UNITY_BUILD OFF)
  # Tests are compiled more often than they are waited for.
  set(TANIST_TEST_OPTIONS -O0)
  # doctest's main takes longer to compile than most tests: one object for all of them.
  add_library(test_main OBJECT tests/unit/main.cc)
  target_link_libraries(test_main PUBLIC doctest::doctest)
  # The standard headers are a third of a test's compile time. A precompiled header serves only
  # targets of its own kind, so it belongs to an empty program.
  file(CONFIGURE OUTPUT test_headers.cc CONTENT "")
  add_executable(test_headers ${CMAKE_BINARY_DIR}/test_headers.cc)
  target_link_libraries(test_headers PRIVATE test_main)
  target_compile_options(test_headers PRIVATE ${TANIST_TEST_OPTIONS})
  target_precompile_headers(test_headers PRIVATE <algorithm> <atomic> <chrono> <deque> <filesystem>
    <fstream> <functional> <map> <memory> <mutex> <optional> <random> <set> <span> <sstream>
    <thread> <variant> <vector> <doctest/doctest.h>)
  # One binary per folder of tests/unit, run as one ctest entry.
  file(GLOB unit_folders CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/tests/unit/*)
  foreach(folder ${unit_folders})
    get_filename_component(name ${folder} NAME)
    file(GLOB sources CONFIGURE_DEPENDS ${folder}/*_test.cc)
    if(IS_DIRECTORY ${folder} AND sources AND TARGET tanist_${name})
      add_executable(unit_${name} ${sources})
      target_link_libraries(unit_${name} PRIVATE tanist_${name} test_main)
      target_compile_definitions(unit_${name} PRIVATE TANIST_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
      target_compile_options(unit_${name} PRIVATE ${TANIST_TEST_OPTIONS})
      target_precompile_headers(unit_${name} REUSE_FROM test_headers)
      add_test(NAME unit_${name} COMMAND unit_${name})
      set_property(GLOBAL APPEND PROPERTY TANIST_QUICK unit_${name})
      set_tests_properties(unit_${name} PROPERTIES LABELS unit TIMEOUT 300)
    endif()
  endforeach()
  if(TARGET unit_failover)
    target_link_libraries(unit_failover PRIVATE tanist_adapters)
  endif()
  if(TARGET unit_receive)
    # Only the test couples the two sides.
    target_link_libraries(unit_receive PRIVATE tanist_ship)
  endif()
  # Other kinds of test bring their own list.
  foreach(kind process crash failover script sim tidy bench fuzz)
    if(EXISTS ${CMAKE_SOURCE_DIR}/tests/${kind}/CMakeLists.txt)
      add_subdirectory(tests/${kind})
    endif()
  endforeach()
  # What `./tests/run` builds: the programs, and what the labels unit, tidy and promise need.
  get_property(quick_targets GLOBAL PROPERTY TANIST_QUICK)
  add_custom_target(quick DEPENDS ${quick_targets} tanist tanistd tanist_so tanist_ship_so)
endif()
