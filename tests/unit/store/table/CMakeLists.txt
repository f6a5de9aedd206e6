cloakroom_test(table_test SEEDED OPTIMIZED
  SOURCES
    access_clock_test.cc
    memory_budget_test.cc
    scan_slots_test.cc
    segment_index_test.cc
    slab_test.cc
    table_capture_test.cc
    table_test.cc
    wheel_test.cc
  DEPS table)
