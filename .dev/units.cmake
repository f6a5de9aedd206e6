# How sources are grouped into compilation units, and how much each unit is optimized.
#
# Each unit instantiates the same templates again, which costs about ten seconds. So there are few,
# large units. Within a unit, the names in anonymous namespaces must differ.

option(CLOAKROOM_UNITY "Compile many files as one: a whole build takes a fraction" ON)
set(CLOAKROOM_EDITED "" CACHE STRING "Sources that are compiled apart from their units")
set(CMAKE_UNITY_BUILD ${CLOAKROOM_UNITY})
set(CMAKE_UNITY_BUILD_BATCH_SIZE 0)

# One compiler runs on each core, as far as memory allows: a unit needs up to 2.5 GiB.
cmake_host_system_information(RESULT memory_mib QUERY TOTAL_PHYSICAL_MEMORY)
cmake_host_system_information(RESULT cores QUERY NUMBER_OF_LOGICAL_CORES)
math(EXPR compilers_max "(${memory_mib} + 2559) / 2560")
if(cores GREATER 0 AND compilers_max GREATER cores)
  set(compilers_max ${cores})
endif()
set_property(GLOBAL APPEND PROPERTY JOB_POOLS compilers=${compilers_max})
set(CMAKE_JOB_POOL_COMPILE compilers)
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  # g++ takes each file that a unit includes for a header, whose types should have linkage.
  add_compile_options($<$<COMPILE_LANGUAGE:CXX>:-Wno-subobject-linkage>)
  if(memory_mib GREATER 6000)  # g++ would spend up to a fifth of its time collecting garbage
    add_compile_options(--param=ggc-min-heapsize=2500000)
  endif()
else()  # so that ccache can return a precompiled header after its sources were touched
  add_compile_options("$<$<COMPILE_LANG_AND_ID:CXX,Clang>:SHELL:-Xclang -fno-pch-timestamp>")
endif()

# For development, only hot code, which is on the path of a command, is optimized fully. Warm code
# handles data in other ways, and compiles in three quarters of the time. Cold code compiles in three
# fifths. A build with planted bugs optimizes these three alike.
if(CLOAKROOM_DEVELOP)
  set(unoptimized -O0)
  if(NOT CLOAKROOM_PLANTED)
    set(warm $<$<CONFIG:Release>:-O1>)
    set(cold $<$<CONFIG:Release>:-Og>)
  endif()
endif()

# cloakroom_precompiled(NAME [HEADER...]) precompiles what nearly every file includes, and the named
# headers. Each file still names what it includes; `./dev lint all` checks that.
file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/precompiled.cc CONTENT "")
function(cloakroom_precompiled name)
  add_library(${name} OBJECT ${PROJECT_BINARY_DIR}/precompiled.cc)
  set_target_properties(${name} PROPERTIES UNITY_BUILD OFF)
  target_link_libraries(${name} PRIVATE cloakroom_dependencies)
  set(own base/log.h cluster/topology/topology.h env/disk.h env/network.h env/random.h
      env/scheduler.h keyspace/keyspace_load.h shard/shard.h snapshot/snapshot_encoder.h
      wal/wal_recovery.h)
  list(TRANSFORM own PREPEND ${PROJECT_SOURCE_DIR}/store/)
  target_precompile_headers(${name} PRIVATE
    <algorithm> <array> <charconv> <chrono> <deque> <functional> <map> <memory> <optional> <set>
    <span> <string> <string_view> <unordered_map> <unordered_set> <utility> <variant> <vector>
    <absl/container/btree_map.h> <absl/container/btree_set.h> <fmt/format.h> <tl/expected.hpp>
    ${own} ${ARGN})
endfunction()
cloakroom_precompiled(cloakroom_headers)
set(store_headers cloakroom_headers)
set(server_headers cloakroom_headers)
# Under the sanitizers, optimizing takes minutes. That pays only for the store's hot code.
if(CLOAKROOM_SANITIZE)
  set(server_options -O0)
  set(server_headers cloakroom_unoptimized_headers)
  cloakroom_precompiled(${server_headers})
  target_compile_options(${server_headers} PRIVATE -O0)
endif()

# CMake would warn of each target in a build without precompiled headers, such as that of the linter.
function(cloakroom_reuse_headers target headers)
  if(NOT CMAKE_DISABLE_PRECOMPILE_HEADERS)
    target_precompile_headers(${target} REUSE_FROM ${headers})
  endif()
endfunction()

# cloakroom_library(NAME store|server FILE...) makes a static library, with precompiled headers.
function(cloakroom_library name part)
  add_library(${name} STATIC ${ARGN})
  target_link_libraries(${name} PUBLIC cloakroom_dependencies)
  cloakroom_reuse_headers(${name} ${${part}_headers})
endfunction()

# cloakroom_unit(store|server NAME hot|warm|cold PATHS [EXCEPTIONS]) compiles the sources that match
# as one unit, and takes them out of the list `store_files` or `server_files`. It adds the unit to
# the list `hot_units`, `warm_units` or `cold_units`.
function(cloakroom_unit part name level paths)
  set(files ${${part}_files})
  list(FILTER files INCLUDE REGEX "^[a-z_]+/(${paths})")
  if(ARGN)
    list(FILTER files EXCLUDE REGEX "^[a-z_]+/(${ARGN})")
  endif()
  list(REMOVE_ITEM ${part}_files ${files})
  set(${part}_files ${${part}_files} PARENT_SCOPE)
  set(unit ${part}_${name})
  set(${level}_units ${${level}_units} ${unit} PARENT_SCOPE)
  add_library(${unit} OBJECT ${files})
  target_link_libraries(${unit} PRIVATE cloakroom_dependencies)
  if(NOT level STREQUAL hot)
    set(part server)  # for its headers and options
  endif()
  cloakroom_reuse_headers(${unit} ${${part}_headers})
  target_compile_options(${unit} PRIVATE ${${level}} ${${part}_options} ${profile_options})
endfunction()

# Takes CLOAKROOM_EDITED out of the units of a directory and of those below it.
function(cloakroom_separate_edited directory)
  list(TRANSFORM CLOAKROOM_EDITED PREPEND ${PROJECT_SOURCE_DIR}/ OUTPUT_VARIABLE files)
  set_property(SOURCE ${files} DIRECTORY ${directory} PROPERTY SKIP_UNITY_BUILD_INCLUSION ON)
  get_directory_property(below DIRECTORY ${directory} SUBDIRECTORIES)
  foreach(each ${below})
    cloakroom_separate_edited(${each})
  endforeach()
endfunction()
