cloakroom_library(uv
  SOURCES cgroup.cc core_dump.cc uv_clock.cc uv_connecting.cc uv_disk.cc uv_file.cc
          uv_huge_pages.cc uv_loop.cc uv_network.cc uv_process.cc uv_random.cc uv_resolver.cc
          uv_stream.cc
  DEPS env PkgConfig::UV)
