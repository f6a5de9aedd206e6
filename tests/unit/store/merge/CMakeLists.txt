cloakroom_test(merge_test
  SOURCES merge_plan_test.cc state_merge_test.cc
  DEPS merge sim_disk)
