# The library, for programs of others too: it needs nothing of the server, and throws as they do.
find_package(PkgConfig REQUIRED)
pkg_check_modules(HIREDIS REQUIRED IMPORTED_TARGET hiredis)
find_package(OpenSSL 3 REQUIRED)
if(NOT TARGET fmt::fmt)
  find_package(fmt REQUIRED)
endif()
if(NOT TARGET tl::expected)
  find_package(tl-expected REQUIRED)
endif()
add_library(cloakroom_client STATIC
            dialer.cc link.cc name_check.cc row_client.cc session_client.cc reply_parsers.cc
            tls_socket.cc)
# The session and row clients have names that the store has too, so cloakroom-cli must not link them.
set_source_files_properties(dialer.cc link.cc name_check.cc tls_socket.cc PROPERTIES UNITY_GROUP link)
set_source_files_properties(row_client.cc session_client.cc reply_parsers.cc
                            PROPERTIES UNITY_GROUP clients)
add_library(cloakroom::client ALIAS cloakroom_client)
target_compile_features(cloakroom_client PUBLIC cxx_std_20)
target_compile_options(cloakroom_client PRIVATE -fexceptions -frtti)
set_target_properties(cloakroom_client PROPERTIES
                      POSITION_INDEPENDENT_CODE ON CXX_EXTENSIONS OFF EXPORT_NAME client
                      UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
target_include_directories(cloakroom_client PUBLIC
                           $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}>
                           $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>
                           $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}/cloakroom>)
target_link_libraries(cloakroom_client PUBLIC PkgConfig::HIREDIS tl::expected
                                       PRIVATE fmt::fmt${cloakroom_fmt_form} OpenSSL::SSL)

if(CLOAKROOM_INSTALL)
  set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME client)
  install(TARGETS cloakroom_client EXPORT Cloakroom)
  install(DIRECTORY include/ DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/cloakroom
          FILES_MATCHING PATTERN *.h)
  install(FILES ${PROJECT_SOURCE_DIR}/store/base/result_type.h ${PROJECT_SOURCE_DIR}/store/base/time.h
          DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/cloakroom/store/base)
  set(package_folder ${CMAKE_INSTALL_LIBDIR}/cmake/Cloakroom)
  include(CMakePackageConfigHelpers)
  write_basic_package_version_file(CloakroomConfigVersion.cmake COMPATIBILITY SameMajorVersion)
  install(EXPORT Cloakroom NAMESPACE cloakroom:: DESTINATION ${package_folder}
          FILE CloakroomTargets.cmake)
  install(FILES CloakroomConfig.cmake ${CMAKE_CURRENT_BINARY_DIR}/CloakroomConfigVersion.cmake
          DESTINATION ${package_folder})
  file(RELATIVE_PATH up_to_prefix /${CMAKE_INSTALL_LIBDIR}/pkgconfig /)
  configure_file(cloakroom-client.pc.in cloakroom-client.pc @ONLY)
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/cloakroom-client.pc
          DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
endif()
