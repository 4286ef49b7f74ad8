# Tanist: an heir for every SQLite database.
#
# The folders (docs/architecture.md) make seven static libraries; then come the loadable extension,
# the daemon, the command line and the tests. Sources are found by folder, so adding a file needs no
# change here; adding a folder does.
cmake_minimum_required(VERSION 3.25)
project(tanist VERSION 0.1.0 LANGUAGES CXX)

option(TANIST_WERROR "warnings are errors" OFF)
option(TANIST_FUZZ "build the fuzz targets (clang)" OFF)
option(TANIST_TESTS "build the tests" ON)
option(TANIST_UNITY "compile each library as one file; OFF is faster after a small change" ON)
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
  add_compile_options(-fsanitize=${TANIST_SANITIZE} -fno-omit-frame-pointer -O1 -g1)
  # Instrumented code makes GCC 12 doubt the members of each moved std::variant.
  add_compile_options($<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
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
pkg_check_modules(ZSTD REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(PUGIXML REQUIRED IMPORTED_TARGET pugixml)
# Only its header: replicator/store/http_client.h says why the library is loaded later.
pkg_check_modules(CURL REQUIRED libcurl>=7.87)
# Header-only: the shared libtomlplusplus would otherwise be loaded into every application.
find_path(TOMLPP_INCLUDE toml++/toml.h REQUIRED)
find_path(XXHASH_INCLUDE xxhash.h REQUIRED)
find_path(CLI11_INCLUDE CLI/CLI.hpp REQUIRED)
find_path(JSON_INCLUDE nlohmann/json.hpp REQUIRED)
if(TANIST_TESTS)
  find_package(doctest REQUIRED)
endif()

# clang-tidy wants one command a file: configure with -DTANIST_UNITY=OFF for it.
set(CMAKE_UNITY_BUILD ${TANIST_UNITY})
set(CMAKE_UNITY_BUILD_BATCH_SIZE 0)
# The linker drops the functions of a library that a program does not call.
add_compile_options(-ffunction-sections -fdata-sections)
add_link_options(-Wl,--gc-sections -Wl,--as-needed)
include_directories(${CMAKE_SOURCE_DIR})
include_directories(SYSTEM ${JSON_INCLUDE} ${CLI11_INCLUDE} ${XXHASH_INCLUDE} ${CURL_INCLUDE_DIRS})

# tanist_layer(<name> FOLDERS ... USES ...) makes one library of several folders, so that their
# templates are compiled once. Each folder has the alias tanist_<last name of the folder>.
# tests/tidy/rules.cc says which folder may include which.
function(tanist_layer layer)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "FOLDERS;USES")
  add_library(${layer} STATIC)
  target_link_libraries(${layer} PUBLIC ${arg_USES})
  foreach(folder ${arg_FOLDERS})
    file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${folder}/*.cc)
    target_sources(${layer} PRIVATE ${sources})
    get_filename_component(name ${folder} NAME)
    add_library(tanist_${name} ALIAS ${layer})
  endforeach()
endfunction()

# The layers stand from top to bottom, so that the build ends with small files.
tanist_layer(layer_node
  FOLDERS replicator/election replicator/node replicator/http
  USES layer_roles)
tanist_layer(layer_roles
  FOLDERS replicator/primary/capture replicator/primary/ship replicator/primary/archive_command
          replicator/primary replicator/replica/receive replicator/replica
  USES layer_services layer_group)
tanist_layer(layer_group
  FOLDERS replicator/group
  USES layer_data layer_settings)
tanist_layer(layer_services
  FOLDERS replicator/process replicator/store replicator/archive failover/core failover/adapters
          replicator/authority replicator/peer
  USES layer_data layer_settings PkgConfig::PUGIXML PkgConfig::ZSTD ${CMAKE_DL_LIBS})
tanist_layer(layer_data
  FOLDERS replicator/log replicator/wire replicator/apply replicator/sync
  USES layer_system PkgConfig::ZMQ PkgConfig::CPPZMQ)
tanist_layer(layer_settings
  FOLDERS replicator/config replicator/members replicator/status
  USES layer_system)
tanist_layer(layer_system
  FOLDERS replicator/base replicator/os replicator/sqlite replicator/shm
  USES PkgConfig::SODIUM PkgConfig::SQLITE Threads::Threads)
add_library(tanist_failover ALIAS layer_services)
file(GLOB_RECURSE failover_core_sources CONFIGURE_DEPENDS failover/core/*.cc)

# Only this file calls SQLite by name. Other code goes through the SqliteApi table, and so runs with
# the application's SQLite, too. The linker leaves this object out of tanist.so, and libsqlite3 with it.
set_source_files_properties(replicator/sqlite/sqlite_linked.cc
                            PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

# g++ cannot compile xxhash.h at -Og.
set_source_files_properties(replicator/base/hash.cc replicator/base/xxh3/avx2.cc
                            PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON COMPILE_OPTIONS -O2)
if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  set_property(SOURCE replicator/base/xxh3/avx2.cc APPEND PROPERTY COMPILE_OPTIONS -mavx2)
endif()

file(READ replicator/http/page.html page)
file(CONFIGURE OUTPUT generated/replicator/http/page.inc CONTENT "R\"page(@page@)page\"" @ONLY)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS replicator/http/page.html)
target_include_directories(layer_node PRIVATE ${CMAKE_BINARY_DIR}/generated)

file(GLOB_RECURSE tanist_sources CONFIGURE_DEPENDS failover/cli/*.cc)
add_executable(tanist failover/tanist_main.cc ${tanist_sources})
target_link_libraries(tanist PRIVATE layer_services layer_group)

file(GLOB_RECURSE extension_sources CONFIGURE_DEPENDS extension/*.cc)
add_library(tanist_so MODULE ${extension_sources})
set_target_properties(tanist_so PROPERTIES PREFIX "" OUTPUT_NAME tanist
                      LINK_DEPENDS ${CMAKE_SOURCE_DIR}/extension/load/tanist.map)
target_link_libraries(tanist_so PRIVATE layer_settings ${CMAKE_DL_LIBS})
target_link_options(tanist_so PRIVATE -Wl,-z,nodelete -Wl,--exclude-libs,ALL
                    -Wl,--version-script=${CMAKE_SOURCE_DIR}/extension/load/tanist.map)
# Whole shared libraries would take more memory in a program in C than the extension itself.
if(NOT TANIST_SANITIZE)
  target_link_options(tanist_so PRIVATE -static-libstdc++ -static-libgcc)
endif()
include(CheckLinkerFlag)
set(code_order -Wl,-T,${CMAKE_SOURCE_DIR}/extension/load/tanist.ld)
check_linker_flag(CXX ${code_order} TANIST_LINKER_ORDERS_CODE)
target_link_options(tanist_so PRIVATE $<$<BOOL:${TANIST_LINKER_ORDERS_CODE}>:${code_order}>)
# The extension finds the installed daemon by this path.
include(GNUInstallDirs)
file(RELATIVE_PATH daemon_from_library ${CMAKE_INSTALL_FULL_LIBDIR} ${CMAKE_INSTALL_FULL_BINDIR}/tanistd)
target_compile_definitions(tanist_so PRIVATE TANIST_DAEMON_FROM_LIBRARY="${daemon_from_library}")

add_executable(tanistd replicator/tanistd_main.cc replicator/posix_getpid.cc)
target_link_libraries(tanistd PRIVATE layer_node)

# The engine for ship=thread is a module of its own, so that other applications never load libzmq.
add_library(tanist_ship_so MODULE replicator/ship_thread_main.cc)
set_target_properties(tanist_ship_so PROPERTIES PREFIX "" OUTPUT_NAME tanist-ship)
target_link_libraries(tanist_ship_so PRIVATE layer_node)
target_link_options(tanist_ship_so PRIVATE -Wl,-z,nodelete -Wl,--exclude-libs,ALL)

# A commit spends next to no time in this code, and -Og saves a third of its compile time.
foreach(target tanist tanistd layer_node layer_services)
  target_compile_options(${target} PRIVATE -Og)
endforeach()
# This code takes memory in every application.
target_compile_options(layer_settings PRIVATE -Os)

include(examples/packaging/install.cmake)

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
