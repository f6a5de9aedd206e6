cloakroom_test(cluster_node_test
  SOURCES admission_test.cc cluster_jobs_test.cc health_watch_test.cc
  DEPS cluster_node)
