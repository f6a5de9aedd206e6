add_subdirectory(resp)
add_subdirectory(script)
add_subdirectory(command)
add_subdirectory(acl)
add_subdirectory(modules)
add_subdirectory(router)
add_subdirectory(migrate)
add_subdirectory(admin)
add_subdirectory(config)
add_subdirectory(cluster)
add_subdirectory(server)

find_package(spdlog REQUIRED)
add_executable(cloakroom-server main.cc command_line.cc data_files.cc first_state.cc log_file.cc
                                merge_backups.cc supervisor.cc)
set_target_properties(cloakroom-server PROPERTIES UNITY_BUILD ${CLOAKROOM_UNITY})
target_compile_definitions(cloakroom-server PRIVATE SPDLOG_NO_EXCEPTIONS)
if(NOT CLOAKROOM_SANITIZE)
  # First, so that malloc is jemalloc's in everything that follows.
  target_link_libraries(cloakroom-server PRIVATE PkgConfig::JEMALLOC)
endif()
target_link_libraries(cloakroom-server PRIVATE cloakroom_server cloakroom_admin cloakroom_modules cloakroom_uv
                                               cloakroom_merge spdlog::spdlog)
