find_package(GTest REQUIRED)
add_compile_definitions(CLOAKROOM_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  # Of strings that are added up g++ 12 warns, falsely, where they come from a precompiled header.
  add_compile_options(-Wno-array-bounds -Wno-stringop-overflow -Wno-stringop-overread -Wno-restrict)
endif()

file(GLOB support CONFIGURE_DEPENDS support/*.cc)
cloakroom_library(cloakroom_support store ${support})
target_link_libraries(cloakroom_support PUBLIC cloakroom_store)

# The simulations: those of the store's parts, and those of whole servers. Each folder is a unit.
function(cloakroom_simulations part)
  file(GLOB sources CONFIGURE_DEPENDS ${ARGN})
  list(FILTER sources EXCLUDE REGEX "(_test|/sim).cc$")
  cloakroom_library(${part}_simulations ${part} ${sources})
  set_target_properties(${part}_simulations PROPERTIES UNITY_BUILD_MODE GROUP)
  foreach(file ${sources})
    string(REGEX REPLACE ".*/([^/]+)/[^/]+" "\\1" folder ${file})
    set_source_files_properties(${file} PROPERTIES UNITY_GROUP ${folder})
  endforeach()
  target_compile_options(${part}_simulations PRIVATE ${cold} ${${part}_options})
  target_link_libraries(${part}_simulations PUBLIC cloakroom_support cloakroom_server)
endfunction()
cloakroom_simulations(store sim/*.cc sim/failover/*.cc)
cloakroom_simulations(server sim/cluster/*.cc sim/replication/*.cc)
target_link_libraries(server_simulations PUBLIC store_simulations)

# The code of tests is not optimized, because they take far longer to compile than to run.
cloakroom_precompiled(test_headers <random> <gmock/gmock.h> <gtest/gtest.h> support/sim_disk.h)
target_compile_options(test_headers PRIVATE -O0)
target_link_libraries(test_headers PRIVATE GTest::gmock)

# cloakroom_test_program(NAME store|server|client|talk PATTERN...) builds a program from the files that
# match, and links it with that library.
function(cloakroom_test_program name part)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${ARGN})
  add_executable(${name} ${sources})
  target_compile_options(${name} PRIVATE -O0)
  if(NOT part STREQUAL client)  # the library has names that the store has too
    target_precompile_headers(${name} REUSE_FROM test_headers)
  endif()
  target_link_libraries(${name} PRIVATE cloakroom_${part} cloakroom_support GTest::gmock
                                        GTest::gtest_main)
endfunction()

# cloakroom_test(NAME PART LABELS PATTERN...) builds such a program for ctest. The labels:
#   unit     also runs under the sanitizers
#   sim      uses the simulations
#   seeded   has random tests, which try more seeds in `./dev test all`
#   planted  needs a server in which it can plant bugs
#   threads  runs under ThreadSanitizer
add_custom_target(unit_tests)
add_custom_target(planted_tests)
function(cloakroom_test name part labels)
  cloakroom_test_program(${name} ${part} ${ARGN})
  add_test(NAME ${name} COMMAND ${name})
  set_tests_properties(${name} PROPERTIES LABELS "${labels}" TIMEOUT 3600)
  foreach(label unit planted)
    if(${label} IN_LIST labels)
      add_dependencies(${label}_tests ${name})
    endif()
  endforeach()
  if(sim IN_LIST labels)
    target_link_libraries(${name} PRIVATE cloakroom_malloc store_simulations)
    if(NOT unit IN_LIST labels)
      target_link_libraries(${name} PRIVATE server_simulations)
    endif()
  endif()
endfunction()

# cloakroom_unit_tests(PART TOP UNIT...) builds the program PART_test of the folders below unit/TOP.
# ctest runs each folder in a process of its own. A unit names its folders as "a|b", and the last has
# all others. Each unit costs seconds of compilation before its first line, so there are few.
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
    set_tests_properties(${folder} PROPERTIES LABELS unit TIMEOUT 3600)
  endforeach()
endfunction()
cloakroom_unit_tests(store store "base|collections|image|merge|op|rdb|uv|wal"
                     "cluster|persistence|replication|tls" ".*")
cloakroom_unit_tests(server redis_compat "dispatch|modules|resp|script" ".*")
set_property(TEST store/cluster store/collections store/image store/keyspace store/rdb
             store/replication store/sessions store/tls store/types redis_compat/migrate
             redis_compat/resp APPEND PROPERTY LABELS seeded)
cloakroom_test(table_test store "unit;seeded" unit/store/table/*.cc)
target_compile_options(table_test PRIVATE -O1)  # its own loops take most of its time
set_target_properties(table_test PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
cloakroom_test(contract_test store unit contract/*.cc)
cloakroom_test(client_test client unit unit/client/*.cc ../client/cli/cluster_report.cc
               ../client/cli/ring_draw.cc ../client/cli/ring_simulate.cc ../client/cli/sharding.cc)
target_link_libraries(client_test PRIVATE cloakroom_server cloakroom_tables cloakroom_talk)
cloakroom_test(cli_test talk unit unit/cli/*.cc)
if(CLOAKROOM_BENCH)
  cloakroom_test(load_test store unit unit/bench/*.cc)
  target_link_libraries(load_test PRIVATE cloakroom_load_options)
endif()

cloakroom_test(linearizability_test store "unit;sim" sim/linearizability_test.cc)
foreach(part wal image topology shard)
  cloakroom_test(${part}_sim_test store "unit;sim;seeded" sim/${part}_sim_test.cc)
endforeach()
cloakroom_test(replication_sim_test store sim sim/replication_sim_test.cc)
cloakroom_test(store_sim_test store "unit;sim" sim/store_sim_test.cc)
foreach(part replication store)  # in `./dev test all`, however little time is left
  add_test(NAME ${part}_sim_further COMMAND ${part}_sim_test)
  set_tests_properties(${part}_sim_further PROPERTIES LABELS "further;seeded" TIMEOUT 3600
                       ENVIRONMENT CLOAKROOM_TEST_SEEDS=10 COST 100)
endforeach()
cloakroom_test(cluster_sim_test store "sim;seeded" sim/cluster/sim_test.cc
               sim/cluster/transition_test.cc)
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
  add_dependencies(planted_tests cluster_sim_test)  # this build has DCHECKs
  set_property(TEST cluster_sim_test APPEND PROPERTY LABELS planted)
  foreach(part wal image store topology shard lease replication)
    cloakroom_test(${part}_planted_test store "sim;planted" sim/${part}_planted_test.cc)
  endforeach()
  cloakroom_test(cluster_planted_test store "sim;planted" sim/cluster/planted_test.cc)
  cloakroom_test(rules_planted_test store planted sim/rules_planted_test.cc
                 unit/store/cluster/failover/*.cc unit/store/types/*_login_test.cc)
endif()
if(CLOAKROOM_SANITIZE STREQUAL thread)  # saves compiling the rest of store_test
  cloakroom_test(uv_test store threads unit/store/uv/*.cc)
endif()
if(CLOAKROOM_FUZZ)
  add_subdirectory(fuzz)
endif()

# cloakroom_script(NAME LABEL ARGUMENT...) has ctest run python3. The tests of e2e/people get
# Debian's, which has Debian's packages.
function(cloakroom_script name label)
  set(python python3)
  if("${ARGN}" MATCHES /e2e/people/)
    set(python /usr/bin/python3)
  endif()
  add_test(NAME ${name} COMMAND ${python} -B ${ARGN} WORKING_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
  set(environment CLOAKROOM_BUILD=${PROJECT_BINARY_DIR} PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}/e2e)
  if(CMAKE_CROSSCOMPILING_EMULATOR)
    list(JOIN CMAKE_CROSSCOMPILING_EMULATOR "' '" emulator)
    list(APPEND environment "CLOAKROOM_EMULATOR='${emulator}'")
  endif()
  set_tests_properties(${name} PROPERTIES
                       LABELS ${label} ENVIRONMENT "${environment}" TIMEOUT 900 SKIP_RETURN_CODE 77)
endfunction()
cloakroom_script(sim_binary sim ${CMAKE_CURRENT_SOURCE_DIR}/sim/replication/sim_test.py)
foreach(rule includes machine shape sizes circles folders)
  cloakroom_script(tidy_${rule} tidy ${CMAKE_CURRENT_SOURCE_DIR}/tidy/tidy.py ${rule})
endforeach()
foreach(tool rules lint dev)
  cloakroom_script(tidy_${tool} tidy ${CMAKE_CURRENT_SOURCE_DIR}/tidy/${tool}_test.py)
endforeach()

# End to end, with the real redis-cli and redis-server.
file(GLOB_RECURSE scripts CONFIGURE_DEPENDS e2e/*_test.py)
foreach(script ${scripts})
  string(REGEX REPLACE ".*/(.*)_test.py" "e2e_\\1" name ${script})
  cloakroom_script(${name} e2e ${script})
endforeach()
set_property(TEST e2e_differential e2e_field_deadlines e2e_scripting APPEND PROPERTY LABELS seeded)
set_property(TEST e2e_released APPEND PROPERTY LABELS released)
set_property(TEST e2e_upgrade APPEND PROPERTY LABELS upgrade)
set_property(TEST e2e_stalled_disk e2e_cluster_busy APPEND PROPERTY LABELS threads)
set_tests_properties(e2e_differential PROPERTIES TIMEOUT 3600)

# The session stores. Those with the label `frameworks` run in `./dev stores-test`, which picks the
# tests for a platform by the label of their language.
set(stores ${CMAKE_CURRENT_SOURCE_DIR}/stores)
set(client ${PROJECT_SOURCE_DIR}/client)
foreach(app express django)
  cloakroom_script(stores_${app} stores ${stores}/run.py ${app})
endforeach()
foreach(app fastify hono flask fastapi php laravel symfony rack rails recipe)
  cloakroom_script(stores_${app} frameworks ${stores}/run.py ${app})
endforeach()
cloakroom_script(stores_install frameworks ${stores}/install_test.py)
foreach(site Allauth Devise DokuWiki SimpleSAMLphp)
  cloakroom_script(site_${site} frameworks ${stores}/sites_test.py ${site})
endforeach()
# cloakroom_package_test(FOLDER LABEL COMMAND...) runs the tests of a package in its folder.
function(cloakroom_package_test folder label)
  add_test(NAME package_${folder} COMMAND ${ARGN} WORKING_DIRECTORY ${client}/${folder})
  set_tests_properties(package_${folder} PROPERTIES
                       LABELS ${label} ENVIRONMENT CLOAKROOM_BUILD=${PROJECT_BINARY_DIR} TIMEOUT 900)
endfunction()
cloakroom_package_test(node stores npm test)
set(python sh -c [[exec "${CLOAKROOM_PYTHON:-/usr/bin/python3}" -B "$@"]] sh)  # the platform's
cloakroom_package_test(python stores env PYTHONPATH=.:../../tests/e2e ${python} -m unittest
                       discover -s tests -p *_test.py)
add_test(NAME upstream_django COMMAND ${python} ${stores}/django/upstream_test.py)
set_tests_properties(upstream_django PROPERTIES LABELS "frameworks;python" TIMEOUT 900
                     ENVIRONMENT CLOAKROOM_BUILD=${PROJECT_BINARY_DIR})
cloakroom_package_test(php frameworks python3 -B -m unittest discover -s tests -p *_test.py)
cloakroom_package_test(ruby frameworks ruby -I lib test/store_test.rb)
set_property(TEST package_python stores_django stores_flask stores_fastapi stores_recipe site_Allauth
             APPEND PROPERTY LABELS python)
set_property(TEST package_php stores_php stores_laravel stores_symfony site_DokuWiki
             site_SimpleSAMLphp APPEND PROPERTY LABELS php)
set_property(TEST package_ruby stores_rack stores_rails site_Devise APPEND PROPERTY LABELS ruby)

# The Helm chart, in `./dev test all`. Without helm and the programs of Kubernetes these are skipped.
foreach(part render kubernetes)
  cloakroom_script(chart_${part} chart ${CMAKE_CURRENT_SOURCE_DIR}/chart/${part}_test.py)
endforeach()
set_tests_properties(chart_kubernetes PROPERTIES TIMEOUT 1800)

# The longest begin first. Those that compute run beside those that wait, and keep the cores busy.
set(cost 100)
foreach(test e2e_differential e2e_cluster_nodes e2e_cluster_moves cluster_sim_test e2e_cluster_shards
        e2e_replication e2e_dump_file e2e_memory e2e_durability replication_sim_test e2e_diverged
        stores_express stores_django e2e_install e2e_demo
        e2e_cluster_cables e2e_follow e2e_cluster_blocking store/cluster e2e_docs
        e2e_bench e2e_full_disk e2e_append_only e2e_cluster_import table_test e2e_cluster_cli)
  math(EXPR cost "${cost} - 1")
  set_tests_properties(${test} PROPERTIES COST ${cost})
endforeach()
set_tests_properties(e2e_key_events PROPERTIES RUN_SERIAL ON)  # looks at how late events come

foreach(tool rdb_tool cluster_tool follow_tool)
  cloakroom_test_program(${tool} server e2e/${tool}.cc)
endforeach()
target_link_libraries(follow_tool PRIVATE cloakroom_malloc)
add_executable(link_tool e2e/link_tool.cc)
target_link_libraries(link_tool PRIVATE cloakroom_client)
# What tests preload into a server: a wall clock that they set, faulty disks, and a host name.
foreach(stand_in clock_step lost_writes stalled_disk two_addresses)
  add_library(${stand_in} MODULE e2e/${stand_in}.cc)
  target_compile_options(${stand_in} PRIVATE -fno-sanitize=thread)
  set_target_properties(${stand_in} PROPERTIES
                        PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})
endforeach()
