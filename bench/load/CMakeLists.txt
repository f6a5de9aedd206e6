# cloakroom-bench: load on a whole server, over sockets.
find_package(Boost 1.74 REQUIRED)  # Histogram, headers only
find_package(nlohmann_json REQUIRED)
find_package(CLI11 REQUIRED)

cloakroom_library(load
  SOURCES client.cc latency_histogram.cc latency_plot.cc load_run.cc plain_workloads.cc
          process_stats.cc reply_scanner.cc report.cc script_workloads.cc session_fields.cc session_workloads.cc
          string_workloads.cc tls_session.cc workload.cc zipf.cc
  DEPS base script tls fmt::fmt PkgConfig::UV Boost::headers nlohmann_json::nlohmann_json)

# CLI11 throws, so the reading of options alone is built with exceptions.
cloakroom_library(load_options
  SOURCES options.cc
  DEPS load CLI11::CLI11)
target_compile_options(cloakroom_load_options PRIVATE -fexceptions)
set_target_properties(cloakroom_load_options PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)

add_executable(cloakroom-bench main.cc)
target_link_libraries(cloakroom-bench PRIVATE cloakroom_load_options)
