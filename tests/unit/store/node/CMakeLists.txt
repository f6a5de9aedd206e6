cloakroom_test(node_test
  SOURCES clock_file_test.cc diverged_states_test.cc evictor_test.cc failover_test.cc first_state_test.cc
          dump_scan_test.cc image_rules_test.cc kept_images_test.cc log_switch_test.cc login_key_test.cc
          persistence_status_test.cc persistence_test.cc recovery_test.cc replacing_test.cc
          replica_acks_test.cc replica_link_test.cc replication_feeds_test.cc
          session_evictor_test.cc shard_test.cc state_file_test.cc store_clock_test.cc
  DEPS node types sim_disk)
