cloakroom_library(node
  SOURCES clock_file.cc cluster_copy.cc delayed_records.cc digest_job.cc disk_log.cc diverged_states.cc evictor.cc
          dump_file.cc dump_job.cc dump_scan.cc
          failover.cc image_jobs.cc image_rules.cc kept_images.cc login_key.cc persistence.cc persistence_rewind.cc
          read_state.cc
          replica_acks.cc replica_link.cc replication.cc replication_cluster.cc replication_delay.cc replication_feeds.cc
          replication_role.cc replication_state.cc shard.cc shard_memory.cc state_directory.cc state_file.cc
          state_loading.cc store_clock.cc
  DEPS base cluster env image op replication keyspace types wal)
