cmake_minimum_required(VERSION 4.4)
file(STRINGS store/base/version.h version REGEX kCloakroomVersion)
string(REGEX REPLACE ".*\"(.*)\".*" "\\1" version "${version}")
project(cloakroom VERSION ${version} LANGUAGES C CXX)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS store/base/version.h)

# A project that includes this one, by FetchContent for instance, gets the client library alone.
option(CLOAKROOM_SERVER "Build the server and the command-line tool" ${PROJECT_IS_TOP_LEVEL})
option(CLOAKROOM_TESTS "Build the tests; needs CLOAKROOM_SERVER" ${PROJECT_IS_TOP_LEVEL})
option(CLOAKROOM_BENCH "Build the benchmarks; needs CLOAKROOM_SERVER" ${PROJECT_IS_TOP_LEVEL})
option(CLOAKROOM_INSTALL "Have `cmake --install` install Cloakroom" ${PROJECT_IS_TOP_LEVEL})
include(GNUInstallDirs)
if(PROJECT_IS_TOP_LEVEL AND NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
  set(CMAKE_BUILD_TYPE Release CACHE STRING "As CMake has it" FORCE)
endif()
if(NOT CLOAKROOM_SERVER)
  add_subdirectory(client)
  return()
endif()

# The container image and the tests of arm64 are built with Debian's own compilers.
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16
   AND NOT DEFINED ENV{CLOAKROOM_OLDER_GCC})
  message(FATAL_ERROR "${CMAKE_CXX_COMPILER} is g++ ${CMAKE_CXX_COMPILER_VERSION}, must be 16 or "
                      "later. Name another in CXX, or set CLOAKROOM_OLDER_GCC=1 to try this one.")
endif()
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # there are none, and scanned files cannot share a unit
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})

option(CLOAKROOM_DEVELOP "Optimize less to compile sooner" OFF)
option(CLOAKROOM_STATIC "Link all libraries statically but glibc and OpenSSL" OFF)
option(CLOAKROOM_FUZZ "Build the libFuzzer targets (needs clang)" OFF)
option(CLOAKROOM_PLANTED "Build the server so that tests can plant bugs in it, and those tests" OFF)
set(CLOAKROOM_SANITIZE "" CACHE STRING "Sanitizers, as -fsanitize takes them")
set(CLOAKROOM_COVERAGE "" CACHE STRING "The folders whose line coverage is measured, as a/|b/")
set(CLOAKROOM_PROFILE "" CACHE STRING "With g++: the server is to `record` a profile, or to `use` it")

add_compile_options(-Wall -Wextra -Wpedantic -Wshadow -Werror=switch -fno-exceptions -fno-rtti)
# Nodes on x86-64 and on arm64 must compute the same. By default, arm64 has an unsigned char, and
# fuses a multiplication and an addition, which rounds differently.
add_compile_options(-fsigned-char -ffp-contract=off)
# Warnings are errors only in the build that CI compiles. Other compilers and options may warn of
# more, which must not keep anybody from building.
if(CLOAKROOM_PLANTED AND CMAKE_CXX_COMPILER_ID STREQUAL GNU
   AND CMAKE_CXX_COMPILER_VERSION MATCHES "^16\\.")
  add_compile_options(-Werror)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  add_compile_options(-Wno-cpp)  # Debian's Abseil includes <ciso646>, which warns
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
  # g++ would clear and copy structs of a few hundred bytes with `rep`, which is slow to start.
  add_compile_options(-mstringop-strategy=libcall)
  if(CMAKE_CXX_COMPILER_VERSION VERSION_GREATER 13 AND CLOAKROOM_DEVELOP)
    # -O2 implies these. Without them, less optimized units could not use the precompiled headers.
    add_compile_options(-munroll-only-small-loops -mvzeroupper)
  endif()
endif()
if(CLOAKROOM_SANITIZE)
  add_compile_options(-fsanitize=${CLOAKROOM_SANITIZE} -fno-sanitize-recover=all
                      -fno-omit-frame-pointer)
  if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
    add_compile_options(-Wno-maybe-uninitialized)  # with sanitizers g++ warns of what is initialized
  endif()
  add_link_options(-fsanitize=${CLOAKROOM_SANITIZE})
endif()
if(CLOAKROOM_FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link)
  add_link_options(-fsanitize=fuzzer-no-link)
endif()
if(CLOAKROOM_COVERAGE)
  add_compile_options(--coverage -fprofile-filter-files=${CLOAKROOM_COVERAGE})
  add_link_options(--coverage)
else()  # gcovr needs the real paths
  add_compile_options(-ffile-prefix-map=${PROJECT_SOURCE_DIR}=.)
endif()
if(CLOAKROOM_PLANTED)
  add_compile_definitions(CLOAKROOM_INJECT_BUGS)
endif()
if(CLOAKROOM_PROFILE STREQUAL record)
  set(profile_options -fprofile-generate)
  add_link_options(-fprofile-generate)
elseif(CLOAKROOM_PROFILE STREQUAL use)
  # Threads count without locks, so the counts need correction. What g++ warns of depends on them.
  set(profile_options -fprofile-use -fprofile-partial-training -fprofile-correction -flto -w)
  add_link_options(-flto=auto -w)
endif()
find_program(CLOAKROOM_MOLD mold)
# g++'s own linker optimizes across units. A cross compiler does not find mold this way.
if(CLOAKROOM_MOLD AND NOT CLOAKROOM_PROFILE AND NOT CMAKE_CROSSCOMPILING)
  add_link_options(-fuse-ld=mold)
endif()

find_package(PkgConfig REQUIRED)
find_package(absl REQUIRED)
find_package(Boost 1.74 CONFIG REQUIRED COMPONENTS context)
find_package(CLI11 REQUIRED)
find_package(fmt 9 REQUIRED)
find_package(nlohmann_json REQUIRED)
pkg_check_modules(HIREDIS REQUIRED IMPORTED_TARGET hiredis)
pkg_check_modules(JEMALLOC REQUIRED IMPORTED_TARGET jemalloc)
pkg_check_modules(LIBRARIES REQUIRED IMPORTED_TARGET
                  libuv libxxhash libzstd liblzf libutf8proc libssl libcrypto)
# Lua's code is called many times a command: as a part of the program it costs less than from a
# shared library. Distributions other than Debian may have only shared libraries and modules.
find_path(LUA_INCLUDE lua.hpp PATH_SUFFIXES lua5.1 lua-5.1 REQUIRED)
find_library(LUA_CJSON NAMES liblua5.1-cjson.a cjson.so PATH_SUFFIXES lua/5.1 REQUIRED)
find_library(LUA_BITOP NAMES liblua5.1-bitop.a bit.so PATH_SUFFIXES lua/5.1 REQUIRED)
find_library(LUA NAMES liblua5.1.a lua5.1 lua-5.1 REQUIRED)
find_library(CSV csv REQUIRED)
find_library(EDIT edit REQUIRED)
add_library(cloakroom_malloc INTERFACE)  # is linked first, so that all that follows uses it
if(NOT CLOAKROOM_SANITIZE)
  target_link_libraries(cloakroom_malloc INTERFACE PkgConfig::JEMALLOC)
endif()
if(CLOAKROOM_STATIC)
  include(.dev/static.cmake)
endif()
add_library(cloakroom_dependencies INTERFACE)
target_include_directories(cloakroom_dependencies INTERFACE ${PROJECT_SOURCE_DIR})
target_include_directories(cloakroom_dependencies SYSTEM INTERFACE ${LUA_INCLUDE})
target_link_libraries(cloakroom_dependencies INTERFACE
                      absl::btree absl::flat_hash_map absl::strings
                      Boost::context fmt::fmt${cloakroom_fmt_form} PkgConfig::LIBRARIES
                      nlohmann_json::nlohmann_json ${LUA_CJSON} ${LUA_BITOP} ${LUA} m)
add_compile_definitions(_FILE_OFFSET_BITS=64)  # as hiredis asks for: it must be the same everywhere
include(.dev/units.cmake)

file(GLOB_RECURSE store_files CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR} store/*.cc)
file(GLOB_RECURSE server_files CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR} redis_compat/*.cc)
# The units start in this order, which keeps two cores busy until the end. The first one does not
# wait for the precompiled headers.
set(data "modules/(data|server/(connection|info[.]|pubsub|scripting|transactions))")
set(sessions "modules/(rows|sessions)/")
cloakroom_unit(store control cold "(cluster/failover|cluster/node|merge|restore)/")
set_target_properties(store_control PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
cloakroom_unit(store core hot
               "(base|cluster/ring|collections|hyperloglog|keyspace|op|operations|sessions|shard|table|uv|wal)/")
cloakroom_unit(store files_and_nodes warm ".")
cloakroom_unit(server control cold "(cluster|config|http|jobs|migrate|modules)/" "${data}|${sessions}")
cloakroom_unit(server requests hot "(acl|command|connections|dispatch|events|resp|routing|tracking)/")
cloakroom_unit(server data_commands hot "${data}")
cloakroom_unit(server services warm ".*/" "process/|${sessions}")
cloakroom_unit(server session_commands hot "${sessions}")
cloakroom_unit(server process cold ".")

# The linker takes an inline function from the first unit that has it, so hot units come first.
set(units ${hot_units} ${warm_units} ${cold_units})
foreach(part store server)
  set(objects ${units})
  list(FILTER objects INCLUDE REGEX ^${part}_)
  list(REMOVE_ITEM objects server_process)
  list(TRANSFORM objects REPLACE "(.+)" "$<TARGET_OBJECTS:\\1>")
  add_library(cloakroom_${part} STATIC ${objects})
endforeach()
target_link_libraries(cloakroom_store PUBLIC cloakroom_dependencies)
target_link_libraries(cloakroom_server PUBLIC cloakroom_store)

# The commit that `--version` names. Without git, the environment may say which it is.
function(cloakroom_git result)
  execute_process(COMMAND git --git-dir=${PROJECT_SOURCE_DIR}/.git ${ARGN} OUTPUT_VARIABLE output
                  OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
  set(${result} ${output} PARENT_SCOPE)
endfunction()
cloakroom_git(commit rev-parse --short=8 HEAD)
cloakroom_git(head_log rev-parse --git-path logs/HEAD)  # changes with each commit and checkout
if(EXISTS "${head_log}")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${head_log})
endif()
list(APPEND commit $ENV{CLOAKROOM_COMMIT} unknown)
list(GET commit 0 commit)
file(CONFIGURE OUTPUT commit.cc CONTENT [[
#include "store/base/version.h"
const std::string_view cloakroom::kCloakroomCommit = "@commit@";
]])
add_library(cloakroom_commit STATIC ${PROJECT_BINARY_DIR}/commit.cc)
target_link_libraries(cloakroom_commit PRIVATE cloakroom_dependencies)

add_executable(cloakroom-server)
target_link_libraries(cloakroom-server PRIVATE ${units}
                      cloakroom_malloc cloakroom_dependencies cloakroom_commit)

add_subdirectory(client)
if(CLOAKROOM_TESTS)
  enable_testing()
  add_subdirectory(tests)
endif()
if(CLOAKROOM_BENCH)
  add_subdirectory(bench)
endif()
if(CLOAKROOM_INSTALL)
  add_subdirectory(docker/debian)
endif()
cloakroom_separate_edited(${PROJECT_SOURCE_DIR})
