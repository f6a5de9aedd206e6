# cloakroom-bench: load on a whole server, over sockets.
file(GLOB load CONFIGURE_DEPENDS load/*.cc)
list(FILTER load EXCLUDE REGEX "/(main|options).cc$")
cloakroom_library(cloakroom_load store ${load})
target_link_libraries(cloakroom_load PUBLIC cloakroom_server)

# CLI11 throws, so the reading of options alone is built with exceptions.
add_library(cloakroom_load_options STATIC load/options.cc)
target_compile_options(cloakroom_load_options PRIVATE -fexceptions -O0)
target_link_libraries(cloakroom_load_options PUBLIC cloakroom_load CLI11::CLI11)

add_executable(cloakroom-bench load/main.cc)
target_precompile_headers(cloakroom-bench REUSE_FROM cloakroom_headers)
target_link_libraries(cloakroom-bench PRIVATE cloakroom_load cloakroom_load_options)

add_executable(ok_server ok_server.cc)

# cloakroom_bench(NAME TINY) builds micro/NAME.cc. The expression TINY picks the benchmarks that
# `ctest -L bench` runs, once and briefly, so that they never rot.
find_package(benchmark REQUIRED)
function(cloakroom_bench name tiny)
  add_executable(${name} micro/${name}.cc)
  target_precompile_headers(${name} REUSE_FROM cloakroom_headers)
  target_link_libraries(${name} PRIVATE cloakroom_server benchmark::benchmark_main ${ARGN})
  if(CLOAKROOM_TESTS)
    add_test(NAME ${name} COMMAND ${name} --benchmark_min_time=0.001 --benchmark_filter=${tiny})
    set_tests_properties(${name} PROPERTIES LABELS bench)
  endif()
endfunction()
cloakroom_bench(table_bench /1024$)
cloakroom_bench(slab_bench "/(1024|20)$")
cloakroom_bench(wheel_bench /1024$)
cloakroom_bench(hash_bench /8$)
cloakroom_bench(request_parser_bench /1$)
cloakroom_bench(reply_bench /16$)
cloakroom_bench(command_bench /1024$)
cloakroom_bench(session_bench "/1024(/.*)?$")
cloakroom_bench(ring_bench /10$)
target_sources(ring_bench PRIVATE ../client/cli/sharding.cc)
cloakroom_bench(image_bench /1024/1$ cloakroom_support)
cloakroom_bench(tls_bench "/(64|16)$")
