cloakroom_test(keyspace_test SEEDED
  SOURCES
    field_deadline_test.cc
    hash_value_test.cc
    idle_compressor_test.cc
    keyspace_digest_test.cc
    keyspace_memory_test.cc
    keyspace_property_test.cc
    keyspace_sweep_test.cc
    keyspace_test.cc
    set_value_test.cc
  DEPS keyspace)
