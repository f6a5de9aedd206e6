# The tests that are scripts: rules for the source, end-to-end tests, and the session stores.

# Debian's python3 has Debian's packages.
find_program(CLOAKROOM_PYTHON3 python3 HINTS /usr/bin)
if(NOT CLOAKROOM_PYTHON3)
  set(CLOAKROOM_PYTHON3 python3)
endif()
set(programs cloakroom-server cloakroom-cli)

# cloakroom_script(NAME LABELS SCRIPT [ARGUMENT...]) has ctest run a Python script below tests/.
function(cloakroom_script name labels script)
  file(STRINGS ${script} uses_unittest REGEX "unittest\\.main\\(")
  if(uses_unittest AND script MATCHES "_test.py$")
    list(APPEND ARGN -v)  # prints the reasons for skips
  endif()
  add_test(NAME ${name} COMMAND ${CLOAKROOM_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${ARGN}
           WORKING_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
  set(environment CLOAKROOM_BUILD=${PROJECT_BINARY_DIR} PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}/e2e)
  if(CMAKE_CROSSCOMPILING_EMULATOR)
    list(JOIN CMAKE_CROSSCOMPILING_EMULATOR "' '" emulator)
    list(APPEND environment "CLOAKROOM_EMULATOR='${emulator}'")
  endif()
  set_tests_properties(${name} PROPERTIES ENVIRONMENT "${environment}" TIMEOUT 1800
                       SKIP_RETURN_CODE 77)
  get_filename_component(folder tests/${script} DIRECTORY)
  cloakroom_label(${name} ${labels} FOR ${folder})
endfunction()

cloakroom_script(sim_binary "sim;slow;rare;needs:sim" sim/replication/sim_test.py)
foreach(rule includes machine shape sizes circles folders vocabulary)
  cloakroom_script(tidy_${rule} "tidy;slow" tidy/tidy.py ${rule})
endforeach()
foreach(tool rules lint dev steps changed)
  cloakroom_script(tidy_${tool} "tidy;slow" tidy/${tool}_test.py)
endforeach()
cloakroom_label("tidy_dev;tidy_steps;tidy_changed" FOR .ci .dev dev)
cloakroom_label("tidy_dev;tidy_steps" rare)

# End to end, with the real redis-cli and redis-server. The cases that a script marks as `@slow` are
# a second test, NAME_slow.
file(GLOB_RECURSE scripts CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} e2e/*_test.py)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${scripts})
foreach(script ${scripts})
  string(REGEX REPLACE ".*/(.*)_test.py" "e2e_\\1" name ${script})
  cloakroom_script(${name} e2e ${script})
  file(STRINGS ${script} marks REGEX "^ *@slow$")
  if(marks)
    cloakroom_script(${name}_slow "e2e;slow" ${script})
    set_property(TEST ${name} APPEND PROPERTY ENVIRONMENT CLOAKROOM_CASES=quick)
    set_property(TEST ${name}_slow APPEND PROPERTY ENVIRONMENT CLOAKROOM_CASES=slow)
  endif()
endforeach()

# cloakroom_e2e(SCRIPTS ARGUMENT...) passes the arguments to cloakroom_label, for both tests of each
# script in the list.
function(cloakroom_e2e names)
  foreach(name ${names})
    cloakroom_label(e2e_${name} ${ARGN})
    if(TEST e2e_${name}_slow)
      cloakroom_label(e2e_${name}_slow ${ARGN})
    endif()
  endforeach()
endfunction()
# Of the slow cases, CI runs those of sessions, accounts, replication and clusters.
set(others ${scripts})
list(FILTER others INCLUDE REGEX "^e2e/(commands|migration|operation|storage)/")
list(TRANSFORM others REPLACE ".*/(.*)_test.py" "\\1")
cloakroom_e2e("${others}" rare)
list(TRANSFORM scripts REPLACE ".*/(.*)_test.py" "\\1")
cloakroom_e2e("${scripts}" NEEDS ${programs})
cloakroom_e2e("differential;field_deadlines;scripting" seeded)
cloakroom_e2e(released released FOR tests/released)
cloakroom_e2e(upgrade upgrade)
cloakroom_e2e("stalled_disk;cluster_busy" threads)
cloakroom_e2e("bound_browser;console_outage;console_pages;console_support;demo;site" slow browser)
cloakroom_e2e(bound_owner slow browser node python)
cloakroom_e2e(tutorial slow node)
cloakroom_e2e(sweep FOR bench/rows)
cloakroom_e2e("bench;bench_sites" slow bench node python FOR bench/rows NEEDS cloakroom-bench ok_server)
cloakroom_e2e("cluster;cluster_cables;differential;follow;install;production" slow)
cloakroom_e2e("rdb;replica_trouble;same_rights" slow)
cloakroom_e2e(cluster NEEDS cluster_tool)
cloakroom_e2e(follow NEEDS follow_tool)
cloakroom_e2e(rdb NEEDS rdb_tool)
cloakroom_e2e(connections NEEDS link_tool two_addresses)
cloakroom_e2e(refusals NEEDS lost_writes)
cloakroom_e2e(backup_tool NEEDS network_share)
cloakroom_e2e(clock NEEDS clock_step)
cloakroom_e2e(stalled_disk NEEDS stalled_disk)
cloakroom_e2e(hyperloglog FOR store/hyperloglog)
cloakroom_e2e(cluster_restore FOR store/restore)
cloakroom_e2e("accounts;same_rights" FOR redis_compat/acl)
cloakroom_e2e(tracking FOR redis_compat/tracking)
cloakroom_e2e("cli;cluster_cli;cluster_ring;console;doctor" FOR client/cli)
cloakroom_e2e("backup_tool;copy_in;copy_out;incident_tool;table_tool" FOR client/cli)
cloakroom_e2e("login_summary;support_tool;table_limit" FOR client/cli)
cloakroom_e2e(incident_recipes slow python FOR docs)
cloakroom_e2e("console;console_outage;console_pages;console_support" FOR client/cli/console)
cloakroom_e2e("bound_browser;demo;site" FOR client/examples)
cloakroom_e2e("docs;guarantees;metrics_reference;production;tutorial" FOR docs)
cloakroom_e2e("accounts;console;incident_tool;phones" FOR docs)  # they take settings from the manual
cloakroom_e2e(service FOR docker)
set_tests_properties(e2e_differential PROPERTIES TIMEOUT 3600)
cloakroom_script(e2e_differential_few e2e e2e/commands/differential_test.py --rounds 2 --times 1)
cloakroom_label(e2e_differential_few NEEDS cloakroom-server)

# The soak test runs each event once. Its patience only keeps it from hanging. This seed adds the second
# shard late, because two shards take twice as long to fill.
cloakroom_script(soak_checks "soak;slow" soak/checks_test.py)
cloakroom_script(soak_events "soak;slow" soak/run.py --seed 205442 --patience 600)
cloakroom_label(soak_events NEEDS ${programs})
set_tests_properties(soak_events PROPERTIES TIMEOUT 3600)

# The session stores. `./dev stores-test` picks the tests for a platform by their language.
# cloakroom_store_test(NAME LANGUAGE SCRIPT [ARGUMENT...])
function(cloakroom_store_test name language)
  cloakroom_script(${name} "frameworks;${language}" ${ARGN})
  cloakroom_label(${name} FOR client/${language} NEEDS ${programs})
  set_tests_properties(${name} PROPERTIES FIXTURES_REQUIRED ${language})
endfunction()
# The first build of the Go program can take longer than a test waits for an application to start.
add_test(NAME go_build COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/stores/go/serve.sh versions)
set_tests_properties(go_build PROPERTIES FIXTURES_SETUP go LABELS "frameworks;go")
foreach(app express:node fastify:node hono:node django:python flask:python fastapi:python
        recipe:python php:php laravel:php symfony:php rack:ruby rails:ruby spring:java
        go:go scs:go gorilla:go gin:go echo:go)
  string(REGEX MATCH "(.*):(.*)" _ ${app})
  cloakroom_store_test(stores_${CMAKE_MATCH_1} ${CMAKE_MATCH_2} stores/run.py ${CMAKE_MATCH_1})
endforeach()
cloakroom_label("stores_express;stores_django;stores_laravel" basic)
cloakroom_label(stores_recipe FOR tests/stores/contract)  # it checks the stores' declarations
foreach(app express:node fastify:node django:python flask:python laravel:php symfony:php rails:ruby
        spring:java go:go)
  string(REGEX MATCH "(.*):(.*)" _ ${app})
  cloakroom_store_test(walks_${CMAKE_MATCH_1} ${CMAKE_MATCH_2} stores/run.py ${CMAKE_MATCH_1} Walks)
  cloakroom_label(walks_${CMAKE_MATCH_1} NEEDS clock_step)
endforeach()
cloakroom_label("walks_express;walks_django;walks_laravel;walks_rails;walks_spring" basic)
foreach(site Allauth:python Devise:ruby DokuWiki:php SimpleSAMLphp:php)
  string(REGEX MATCH "(.*):(.*)" _ ${site})
  cloakroom_store_test(site_${CMAKE_MATCH_1} ${CMAKE_MATCH_2} stores/sites_test.py ${CMAKE_MATCH_1})
endforeach()
cloakroom_script(stores_install "frameworks;packages" stores/install_test.py)
cloakroom_label(stores_install NEEDS ${programs})
cloakroom_store_test(stores_spring_install java stores/spring/install_test.py)
cloakroom_store_test(stores_go_install go stores/go/install_test.py)
cloakroom_store_test(stores_go_sharing go stores/go/three_languages_test.py)
cloakroom_label(stores_go_sharing node python)
cloakroom_store_test(recipe_page python stores/recipe/page_test.py)
cloakroom_label(recipe_page nginx)
cloakroom_store_test(stores_sharing node stores/sharing_test.py)
cloakroom_label(stores_sharing python FOR client/python)
cloakroom_store_test(recipe_phpunit php stores/manual_test.py PHPUnit)
cloakroom_store_test(recipe_minitest ruby stores/manual_test.py Minitest)
cloakroom_store_test(rails_page ruby stores/rails/page_test.py)
foreach(pages Node:node Python:python PHP:php Ruby:ruby)
  string(REGEX MATCH "(.*):(.*)" _ ${pages})
  cloakroom_store_test(pages_${CMAKE_MATCH_2} ${CMAKE_MATCH_2} stores/framework_pages_test.py
                       ${CMAKE_MATCH_1})
endforeach()
cloakroom_script(manual_express_page "further;node;browser" stores/express/page_test.py)
cloakroom_script(manual_spring_page "further;java" stores/framework_pages_test.py Spring)
cloakroom_script(manual_java "further;java" stores/manual_test.py JUnit SpringSetUps)
cloakroom_script(manual_php_ruby "further;php;ruby" stores/manual_test.py SetUps)
cloakroom_label("manual_express_page;manual_spring_page;manual_java;manual_php_ruby" NEEDS ${programs})
cloakroom_script(stores_upgrade "further;node;python;php;ruby;java" stores/rolling_upgrade_test.py)
cloakroom_label(stores_upgrade NEEDS ${programs})
# Whether programs that ran with a released package still run.
foreach(language node python php ruby go java)
  cloakroom_script(released_suite_${language} "further;old-programs;${language}"
                   stores/upgrades/released_suites_test.py -k test_${language})
  cloakroom_label(released_suite_${language} NEEDS ${programs})
endforeach()
foreach(site Node:node Python:python)
  string(REGEX MATCH "(.*):(.*)" _ ${site})
  cloakroom_script(library_guards_${CMAKE_MATCH_2} "further;old-programs;venv;${CMAKE_MATCH_2}"
                   stores/upgrades/library_guards_test.py ${CMAKE_MATCH_1})
  cloakroom_label(library_guards_${CMAKE_MATCH_2} NEEDS ${programs})
endforeach()
# Next.js is slow to install and to build, so its tests share one build.
cloakroom_script(next_build "further;next" stores/next/build.py)
cloakroom_script(next_site "further;next;browser" stores/next/site_test.py)
cloakroom_script(stores_next "further;next" stores/run.py next)
cloakroom_script(next_page "further;next" stores/framework_pages_test.py Next)
cloakroom_label("next_page;next_site;stores_next" NEEDS ${programs})
set_tests_properties(next_build PROPERTIES FIXTURES_SETUP next)
set_tests_properties(next_page next_site stores_next PROPERTIES FIXTURES_REQUIRED next)

# cloakroom_package_test(NAME LANGUAGE COMMAND...) runs a command in the folder of a package.
function(cloakroom_package_test name language)
  add_test(NAME ${name} COMMAND ${ARGN} WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}/client/${language})
  set_tests_properties(${name} PROPERTIES ENVIRONMENT CLOAKROOM_BUILD=${PROJECT_BINARY_DIR}
                       TIMEOUT 1800)
  cloakroom_label(${name} frameworks ${language} FOR client/${language} NEEDS ${programs})
endfunction()
set(python sh -c [[exec "${CLOAKROOM_PYTHON:-/usr/bin/python3}" -B "$@"]] sh)  # the platform's
cloakroom_package_test(package_node node npm test)
cloakroom_package_test(package_python python env PYTHONPATH=.:../../tests/e2e ${python} -m unittest
                       discover -s tests -p *_test.py -v)
cloakroom_package_test(package_python_current python env PYTHONPATH=.:tests:../../tests/e2e
                       ${PROJECT_SOURCE_DIR}/build/python/bin/python -B -m unittest discover
                       -s tests/current -p *_test.py -v)
cloakroom_label(package_python_current pypi)
cloakroom_package_test(upstream_django python ${python}
                       ${CMAKE_CURRENT_SOURCE_DIR}/stores/django/upstream_test.py -v)
cloakroom_package_test(package_php php python3 -B -m unittest discover -s tests -p *_test.py -v)
cloakroom_package_test(package_ruby ruby ruby -I lib test/store_test.rb -v)
cloakroom_package_test(package_go go env CLOAKROOM_SERVER=${PROJECT_BINARY_DIR}/cloakroom-server
                       ${PROJECT_SOURCE_DIR}/.dev/go_race.sh go test -vet=off -count=1 work)
cloakroom_label(package_go basic)
cloakroom_package_test(package_java java env PYTHONPATH=../../tests/e2e:../../tests/stores python3 -B
                       -m unittest discover -s tests -p *_test.py -v)

# The Helm chart. Without helm and the programs of Kubernetes these are skipped.
foreach(part render kubernetes)
  cloakroom_script(chart_${part} "chart;for:docker/chart" chart/${part}_test.py)
  cloakroom_label(chart_${part} NEEDS ${programs})
endforeach()
set_tests_properties(chart_kubernetes PROPERTIES TIMEOUT 5400 RUN_SERIAL ON)

cloakroom_script(service_units "systemd;for:docker/debian" service/units_test.py)
cloakroom_label(service_units NEEDS ${programs} cloakroom_client)

# What `./dev package` has built. The first run installs bare Debian systems.
foreach(part Archive Python Node)
  cloakroom_script(shipped_${part} shipped package/package_test.py ${part})
  set_tests_properties(shipped_${part} PROPERTIES TIMEOUT 3600)
endforeach()

# The longest begin first. Those that compute run beside those that wait, and keep the cores busy.
set(cost 100)
foreach(test package_node stores_spring package_java stores_php stores_laravel stores_express
        stores_rails stores_install stores_symfony stores_django stores_rack soak_events
        e2e_bench e2e_cluster_nodes_slow e2e_differential e2e_demo e2e_dump_file_slow e2e_follow
        e2e_table_tool_slow e2e_cluster_cables e2e_cluster_shards_slow e2e_copy_in_slow e2e_install
        e2e_cluster_cli e2e_cluster_nodes e2e_released e2e_cluster_shards e2e_table_tool
        e2e_cluster_moves cluster_sim_test cluster_sim_few store/cluster table_test)
  math(EXPR cost "${cost} - 1")
  set_tests_properties(${test} PROPERTIES COST ${cost})
endforeach()
