# Whole runs from a seed, with the faults of the machine.
cloakroom_test(wal_sim_test SEEDED OPTIMIZED
  SOURCES wal_sim_test.cc wal_simulation.cc
  DEPS wal sim_disk)

# The same library, built so that a test can plant bugs in it.
get_target_property(wal_sources cloakroom_wal SOURCES)
list(TRANSFORM wal_sources PREPEND ${PROJECT_SOURCE_DIR}/store/wal/)
cloakroom_library(wal_planted SOURCES ${wal_sources} DEPS base env op)
target_compile_definitions(cloakroom_wal_planted PUBLIC CLOAKROOM_INJECT_BUGS)
cloakroom_test(wal_planted_test OPTIMIZED
  SOURCES wal_planted_test.cc wal_simulation.cc
  DEPS wal_planted sim_disk)

cloakroom_test(topology_sim_test SEEDED OPTIMIZED
  SOURCES topology_sim_test.cc topology_simulation.cc
  DEPS topology sim_disk)
get_target_property(topology_sources cloakroom_topology SOURCES)
list(TRANSFORM topology_sources PREPEND ${PROJECT_SOURCE_DIR}/store/topology/)
cloakroom_library(topology_planted SOURCES ${topology_sources} DEPS base env ring)
target_compile_definitions(cloakroom_topology_planted PUBLIC CLOAKROOM_INJECT_BUGS)
cloakroom_test(topology_planted_test OPTIMIZED
  SOURCES topology_planted_test.cc topology_scenarios.cc topology_simulation.cc
  DEPS topology_planted sim_disk)

cloakroom_test(shard_sim_test SEEDED OPTIMIZED
  SOURCES shard_counts.cc shard_sim_test.cc shard_simulation.cc
  DEPS cluster sim_disk)
get_target_property(cluster_sources cloakroom_cluster SOURCES)
list(TRANSFORM cluster_sources PREPEND ${PROJECT_SOURCE_DIR}/store/cluster/)
cloakroom_library(cluster_planted SOURCES ${cluster_sources} DEPS topology_planted)
cloakroom_test(shard_planted_test OPTIMIZED
  SOURCES shard_counts.cc shard_planted_test.cc shard_simulation.cc
  DEPS cluster_planted topology_planted sim_disk)

cloakroom_test(linearizability_test
  SOURCES linearizability_test.cc linearizability.cc
  DEPS base)

cloakroom_test(image_sim_test SEEDED OPTIMIZED
  SOURCES image_sim_test.cc image_simulation.cc
  DEPS image types sim_disk)
set(image_sources)
foreach(folder table sessions keyspace types image)
  get_target_property(sources cloakroom_${folder} SOURCES)
  list(TRANSFORM sources PREPEND ${PROJECT_SOURCE_DIR}/store/${folder}/)
  list(APPEND image_sources ${sources})
endforeach()
cloakroom_library(image_planted
  SOURCES ${image_sources}
  DEPS base env op wal_planted PkgConfig::CRYPTO PkgConfig::ZSTD absl::btree)
target_compile_definitions(cloakroom_image_planted PUBLIC CLOAKROOM_INJECT_BUGS)
cloakroom_test(image_planted_test OPTIMIZED
  SOURCES image_planted_test.cc image_simulation.cc
  DEPS image_planted sim_disk)

get_target_property(cluster_tests cluster_test SOURCES)
list(TRANSFORM cluster_tests PREPEND ${PROJECT_SOURCE_DIR}/tests/unit/store/cluster/)
cloakroom_test(rules_planted_test
  SOURCES rules_planted_test.cc ${cluster_tests}
          ${PROJECT_SOURCE_DIR}/tests/unit/store/types/far_login_test.cc
  DEPS cluster_planted topology_planted image_planted sim_disk)

set(store_sim_sources node_oracle.cc random_commands.cc store_counts.cc store_simulation.cc
    store_simulation_ends.cc)
cloakroom_test(store_sim_test SEEDED OPTIMIZED
  SOURCES store_sim_test.cc ${store_sim_sources}
  DEPS modules node sim_disk)

# Of the rest of the server nothing has bugs planted in it; what it needs of the store it finds in
# the libraries before it.
set(node_sources)
foreach(folder node replication)
  get_target_property(sources cloakroom_${folder} SOURCES)
  list(TRANSFORM sources PREPEND ${PROJECT_SOURCE_DIR}/store/${folder}/)
  list(APPEND node_sources ${sources})
endforeach()
cloakroom_library(node_planted SOURCES ${node_sources} DEPS image_planted wal_planted)
set(slots_sources)
foreach(folder slots logins)
  get_target_property(sources cloakroom_${folder} SOURCES)
  list(TRANSFORM sources PREPEND ${PROJECT_SOURCE_DIR}/store/${folder}/)
  list(APPEND slots_sources ${sources})
endforeach()
cloakroom_library(slots_planted SOURCES ${slots_sources} DEPS cluster_planted node_planted)

cloakroom_test(store_planted_test OPTIMIZED
  SOURCES store_planted_test.cc ${store_sim_sources}
  DEPS node_planted image_planted wal_planted modules sim_disk)

set(replication_sim_sources
    cluster_client.cc cluster_node.cc cluster_oracle.cc node_oracle.cc random_commands.cc
    replication_checks.cc replication_counts.cc replication_failovers.cc replication_nemesis.cc
    replication_simulation.cc)
cloakroom_library(replication_simulation
  SOURCES ${replication_sim_sources}
  DEPS server modules node sim_cluster sim_disk)
cloakroom_test(replication_sim_test SEEDED LONG
  SOURCES replication_sim_test.cc
  DEPS replication_simulation)
cloakroom_test(replication_planted_test LONG
  SOURCES replication_planted_test.cc ${replication_sim_sources}
  DEPS node_planted image_planted wal_planted server modules sim_cluster sim_disk)

add_executable(sim sim.cc)
target_link_libraries(sim PRIVATE cloakroom_replication_simulation)
add_test(NAME sim_binary COMMAND ${CMAKE_COMMAND} -E env CLOAKROOM_BUILD=${PROJECT_BINARY_DIR}
         python3 ${CMAKE_CURRENT_SOURCE_DIR}/sim_test.py)
set_tests_properties(sim_binary PROPERTIES LABELS sim)

cloakroom_library(cluster_simulation
  SOURCES cluster/host.cc cluster/key_clients.cc cluster/nemesis.cc cluster/operator.cc
          cluster/resp_client.cc cluster/session_clients.cc cluster/simulation.cc cluster/world.cc
          linearizability.cc
  DEPS server modules sim_cluster sim_disk)
cloakroom_test(cluster_sim_test SEEDED LONG
  SOURCES cluster/sim_test.cc
  DEPS cluster_simulation)
cloakroom_test(cluster_planted_test LONG
  SOURCES cluster/planted_test.cc ${PROJECT_SOURCE_DIR}/redis_compat/cluster/primary_link.cc
          ${PROJECT_SOURCE_DIR}/redis_compat/server/forwarding.cc
          ${PROJECT_SOURCE_DIR}/store/links/namesakes.cc
  DEPS slots_planted cluster_planted topology_planted node_planted image_planted wal_planted
       cluster_simulation)
if(NOT CLOAKROOM_SANITIZE)
  target_link_libraries(cluster_sim_test PRIVATE PkgConfig::JEMALLOC)  # as the server has it
endif()
