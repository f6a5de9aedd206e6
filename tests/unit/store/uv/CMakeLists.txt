cloakroom_test(uv_test
  SOURCES cgroup_test.cc poll_coalescer_test.cc uv_file_test.cc uv_huge_pages_test.cc uv_listener_test.cc uv_loop_test.cc
          uv_network_test.cc uv_random_test.cc uv_resolver_test.cc
  DEPS uv)
