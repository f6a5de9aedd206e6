find_package(GTest REQUIRED)
add_compile_definitions(CLOAKROOM_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  # Of strings that are added up g++ 12 warns, falsely, where they come from a precompiled header.
  add_compile_options(-Wno-array-bounds -Wno-stringop-overflow -Wno-stringop-overread -Wno-restrict)
endif()

# cloakroom_label(TEST [LABEL...] [FOR FOLDER...] [NEEDS TARGET...]) describes a test for ./dev.
# `./dev test FOLDER` runs the tests that are FOR that folder, and builds what they NEED. The labels:
#   unit        also runs under the sanitizers
#   component   is a unit test of the product without a simulation. CI runs it only under the sanitizers
#   sim         uses the simulations
#   seeded      has random tests, which try more seeds in `./dev test all`
#   threads     runs under ThreadSanitizer
#   planted     runs in `./dev planted`
#   slow        runs in `./dev slow-test`, not in `./dev test`
#   browser, soak, bench, rare  are slow tests that CI leaves out: the step `long` of `./dev test all`
#   frameworks  runs in `./dev stores-test`, not in `./dev test`
#   basic       is the framework with which CI tests a language's store
#   pypi        needs build/python, which has current libraries
#   systemd     boots a container, and runs in `./dev test all`, not in `./dev test`
#   shipped     tests the files of `./dev package`, in `./dev package-test` and `./dev test all`
#   further     runs only in `./dev test all`
function(cloakroom_label test)
  cmake_parse_arguments(PARSE_ARGV 1 is "" "" "FOR;NEEDS")
  list(TRANSFORM is_FOR PREPEND for:)
  list(TRANSFORM is_NEEDS PREPEND needs:)
  set_property(TEST ${test} APPEND PROPERTY LABELS ${is_UNPARSED_ARGUMENTS} ${is_FOR} ${is_NEEDS})
endfunction()

file(GLOB support CONFIGURE_DEPENDS support/*.cc)
cloakroom_library(cloakroom_support store ${support})
target_compile_options(cloakroom_support PRIVATE ${warm})
target_link_libraries(cloakroom_support PUBLIC cloakroom_store)

# The simulations: those of the store's parts, and those of whole servers.
function(cloakroom_simulations part)
  file(GLOB sources CONFIGURE_DEPENDS ${ARGN})
  list(FILTER sources EXCLUDE REGEX "(_test|/sim).cc$")
  cloakroom_library(${part}_simulations ${part} ${sources})
  target_compile_options(${part}_simulations PRIVATE ${cold} ${${part}_options})
  target_link_libraries(${part}_simulations PUBLIC cloakroom_support cloakroom_server)
endfunction()
cloakroom_simulations(store sim/*.cc sim/failover/*.cc)
cloakroom_simulations(server sim/cluster/*.cc sim/cluster/workloads/*.cc sim/replication/*.cc)
target_link_libraries(server_simulations PUBLIC store_simulations)

# The code of tests is not optimized, because they take far longer to compile than to run.
cloakroom_precompiled(test_headers <random> <gmock/gmock.h> <gtest/gtest.h> support/sim_disk.h)
target_compile_options(test_headers PRIVATE -O0)
target_link_libraries(test_headers PRIVATE GTest::gmock)

# mold takes an inline function from the first file that has it. If that were the test's own code,
# the libraries would run unoptimized copies too.
function(cloakroom_link_first program)
  list(TRANSFORM ARGN REPLACE "(.+)" "$<TARGET_FILE:\\1>")
  target_link_options(${program} PRIVATE ${ARGN})
endfunction()

# cloakroom_test_program(NAME store|server|client|tool PATTERN...) builds a program from the files that
# match, and links it with that library.
function(cloakroom_test_program name part)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${ARGN})
  add_executable(${name} ${sources})
  target_compile_options(${name} PRIVATE -O0)
  if(NOT part STREQUAL client)  # the library has names that the store has too
    cloakroom_reuse_headers(${name} test_headers)
    cloakroom_link_first(${name} cloakroom_store)
  endif()
  target_link_libraries(${name} PRIVATE cloakroom_${part} cloakroom_support GTest::gmock
                                        GTest::gtest_main)
endfunction()

# cloakroom_test(NAME PART LABELS PATTERN...) builds such a program for ctest.
add_custom_target(unit_tests)
add_custom_target(planted_tests)
function(cloakroom_test name part labels)
  cloakroom_test_program(${name} ${part} ${ARGN})
  add_test(NAME ${name} COMMAND ${name})
  set_tests_properties(${name} PROPERTIES TIMEOUT 3600)
  string(REGEX REPLACE "(.*)/.*" "tests/\\1" folder ${ARGV3})
  cloakroom_label(${name} ${labels} FOR ${folder} NEEDS ${name})
  foreach(label unit planted)
    if(${label} IN_LIST labels)
      add_dependencies(${label}_tests ${name})
    endif()
  endforeach()
  if(sim IN_LIST labels)
    target_link_libraries(${name} PRIVATE cloakroom_malloc store_simulations)
    cloakroom_link_first(${name} cloakroom_server store_simulations)
    if(NOT unit IN_LIST labels)
      target_link_libraries(${name} PRIVATE server_simulations)
      cloakroom_link_first(${name} server_simulations)
    endif()
  endif()
endfunction()

# cloakroom_seeds(NAME PROGRAM FACTOR LABELS [ARGUMENT...]) runs a simulation with another number of
# seeds.
function(cloakroom_seeds name program factor labels)
  add_test(NAME ${name} COMMAND ${program} ${ARGN})
  set_tests_properties(${name} PROPERTIES TIMEOUT 3600 ENVIRONMENT CLOAKROOM_TEST_SEEDS=${factor})
  cloakroom_label(${name} ${labels} NEEDS ${program})
endfunction()

# cloakroom_unit_tests(PART TOP UNIT...) builds the program PART_test of the folders below unit/TOP.
# ctest runs each folder in a process of its own. A unit names its folders as "a|b", and the last has
# all others.
function(cloakroom_unit_tests part top)
  file(GLOB_RECURSE rest CONFIGURE_DEPENDS unit/${top}/*.cc)
  list(FILTER rest EXCLUDE REGEX /unit/store/table/)
  cloakroom_test_program(${part}_test ${part} unit/main.cc ${rest})
  set_target_properties(${part}_test PROPERTIES UNITY_BUILD_MODE GROUP)
  add_dependencies(unit_tests ${part}_test)
  foreach(unit ${ARGN})
    set(files ${rest})
    list(FILTER files INCLUDE REGEX "/unit/${top}/(${unit})/")
    list(REMOVE_ITEM rest ${files})
    string(MAKE_C_IDENTIFIER ${part}_${unit} group)
    set_source_files_properties(${files} PROPERTIES UNITY_GROUP ${group})
  endforeach()
  file(GLOB folders CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/unit unit/${top}/*)
  list(REMOVE_ITEM folders store/table)
  foreach(folder ${folders})
    add_test(NAME ${folder} COMMAND ${part}_test ${folder})
    set_tests_properties(${folder} PROPERTIES TIMEOUT 3600)
    cloakroom_label(${folder} unit component FOR ${folder} tests/unit/${folder} NEEDS ${part}_test)
  endforeach()
endfunction()
cloakroom_unit_tests(store store "cluster|persistence|replication|tls" ".*")
cloakroom_unit_tests(server redis_compat ".*")
cloakroom_link_first(server_test cloakroom_server)
set_property(TEST store/cluster store/collections store/snapshot store/keyspace store/rdb
             store/replication store/sessions store/tls store/operations redis_compat/migrate
             redis_compat/resp APPEND PROPERTY LABELS seeded)
cloakroom_test(table_test store "unit;seeded;for:store/table" unit/store/table/*.cc)
target_compile_options(table_test PRIVATE -O1)  # its own loops take most of its time
set_target_properties(table_test PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
cloakroom_test(contract_test store "unit;for:store/env;for:store/uv" contract/*.cc)
cloakroom_test(client_test client "unit;for:client;for:client/cli" unit/client/*.cc
               ../client/cli/cluster/cluster_report.cc ../client/cli/ring/ring_draw.cc
               ../client/cli/ring/ring_simulate.cc ../client/cli/ring/sharding.cc)
target_link_libraries(client_test PRIVATE cloakroom_tool)
cloakroom_test(cli_test tool "unit;for:client/cli" unit/cli/*.cc)
cloakroom_label("table_test;contract_test;client_test;cli_test" component)
if(CLOAKROOM_BENCH)
  cloakroom_test(load_test store "unit;slow;bench;for:bench/load" unit/bench/*.cc)
  target_link_libraries(load_test PRIVATE cloakroom_load_options)
endif()

cloakroom_test(linearizability_test store "unit;sim" sim/linearizability_test.cc)
foreach(part wal snapshot)
  cloakroom_test(${part}_sim_test store "unit;sim;seeded;for:store/${part}" sim/${part}_sim_test.cc)
endforeach()
foreach(part topology shard)
  cloakroom_test(${part}_sim_test store "unit;sim;seeded;for:store/cluster" sim/${part}_sim_test.cc)
endforeach()
cloakroom_test(store_sim_test store "unit;sim;for:store/persistence" sim/store_sim_test.cc)
cloakroom_test(replication_sim_test store "sim;slow;rare" sim/replication_sim_test.cc)
cloakroom_seeds(replication_sim_few replication_sim_test 0.05 "sim;for:store/replication")
foreach(part replication store)
  cloakroom_seeds(${part}_sim_further ${part}_sim_test 10 "further;seeded")
  set_tests_properties(${part}_sim_further PROPERTIES COST 100)
endforeach()
# `./dev planted` runs all seeds of the cluster simulation, because its build has DCHECKs.
cloakroom_test(cluster_sim_test store "sim;seeded;planted" sim/cluster/sim_test.cc
               sim/cluster/transition_test.cc)
set_tests_properties(cluster_sim_test PROPERTIES ENVIRONMENT GTEST_FILTER=-ManyNodes*)
add_test(NAME cluster_sim_many_nodes COMMAND cluster_sim_test --gtest_filter=ManyNodes*)
set_tests_properties(cluster_sim_many_nodes PROPERTIES TIMEOUT 3600 COST 100)
cloakroom_label(cluster_sim_many_nodes sim seeded slow rare FOR tests/sim/cluster
                NEEDS cluster_sim_test)
cloakroom_seeds(cluster_sim_few cluster_sim_test 0.025 sim --gtest_filter=-ManyNodes*:*Holds/*)
cloakroom_label(cluster_sim_few FOR tests/sim/cluster store/cluster store/restore
                redis_compat/cluster redis_compat/forwarding)
if(CLOAKROOM_COVERAGE)  # forked simulations end with _Exit, which would not write their counters
  file(CONFIGURE OUTPUT exit.cc CONTENT [[
extern "C" void __gcov_dump(), __real__Exit(int);
extern "C" void __wrap__Exit(int status) { __gcov_dump(); __real__Exit(status); }
]])
  target_sources(cluster_sim_test PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/exit.cc)
  target_link_options(cluster_sim_test PRIVATE -Wl,--wrap=_Exit)
endif()
cloakroom_test_program(sim store sim/replication/sim.cc)
target_link_libraries(sim PRIVATE server_simulations)

if(CLOAKROOM_PLANTED)
  foreach(part wal snapshot store topology shard lease replication)
    cloakroom_test(${part}_planted_test store "sim;planted" sim/${part}_planted_test.cc)
  endforeach()
  cloakroom_test(cluster_planted_test store "sim;planted" sim/cluster/planted_test.cc)
  cloakroom_test(rules_planted_test store planted sim/rules_planted_test.cc
                 unit/store/cluster/failover/*.cc unit/store/operations/sessions/*_login_test.cc)
  # CI runs the unit tests only under AddressSanitizer, whose heap replaces these allocators.
  cloakroom_test(allocator_test store planted unit/store/base/chunk_arena_test.cc
                 unit/store/table/slab_test.cc)
endif()
if(CLOAKROOM_SANITIZE STREQUAL thread)  # saves compiling the rest of store_test
  cloakroom_test(uv_test store threads unit/store/uv/*.cc)
endif()
if(CLOAKROOM_FUZZ)
  add_subdirectory(fuzz)
endif()

foreach(tool rdb_tool cluster_tool follow_tool)
  cloakroom_test_program(${tool} server e2e/${tool}.cc)
endforeach()
target_link_libraries(follow_tool PRIVATE cloakroom_malloc)
add_executable(link_tool e2e/link_tool.cc)
target_link_libraries(link_tool PRIVATE cloakroom_client)
# What tests preload: a wall clock that they set, faulty disks, an SMB share, and a host name.
foreach(stand_in clock_step lost_writes network_share stalled_disk two_addresses)
  add_library(${stand_in} MODULE e2e/${stand_in}.cc)
  target_compile_options(${stand_in} PRIVATE -fno-sanitize=thread)
  set_target_properties(${stand_in} PROPERTIES
                        PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})
endforeach()

include(scripts.cmake)
