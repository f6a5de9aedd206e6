cloakroom_test(slots_test
  SOURCES large_cluster_test.cc move_pace_test.cc origin_writer_test.cc slot_message_test.cc
          slot_plan_test.cc
  DEPS slots)
