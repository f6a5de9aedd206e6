cloakroom_test(cluster_test
  SOURCES attendance_test.cc cluster_member_test.cc copies_in_step_test.cc detour_finder_test.cc
          lease_test.cc memory_survey_test.cc placement_test.cc shard_message_test.cc
          shard_plan_test.cc succession_test.cc votes_test.cc
  DEPS cluster sim_disk)
