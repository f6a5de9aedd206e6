cloakroom_test(migrate_test
  SOURCES
    absolute_expiry_test.cc
    aof_files_test.cc
    aof_loader_test.cc
    aof_manifest_test.cc
    copier_link_test.cc
    decided_conditions_test.cc
    follower_link_test.cc
    left_out_keys_test.cc
    redis_copier_test.cc
    redis_follower_test.cc
    redis_url_test.cc
    shard_target_test.cc
  DEPS migrate modules command node env sim_disk)
