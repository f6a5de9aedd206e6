# Installs the server's programs and, for Debian's packages alone, what makes it a service.
include(GNUInstallDirs)
foreach(program cloakroom-server cloakroom-cli)
  install(TARGETS ${program} COMPONENT server)
  set(manual ${CMAKE_CURRENT_BINARY_DIR}/${program}.1.gz)
  execute_process(COMMAND gzip -9n INPUT_FILE ${CMAKE_CURRENT_SOURCE_DIR}/${program}.1
                  OUTPUT_FILE ${manual} COMMAND_ERROR_IS_FATAL ANY)
  install(FILES ${manual} DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT server)
endforeach()
# The pages keep their folders, so that the links between them work.
set(patterns docs/*.md store/*.md redis_compat/*.md client/*.md bench/*.md docs/*.svg tests/*.md
    docker/*.md docker/*.yml docker/*.yaml docker/*.json docker/Dockerfile client/examples/shop/*.py
    client/examples/shop/*.html client/examples/shop/*.css client/examples/shop/*.svg
    client/examples/shop/*.js docs/*.png docker/haproxy.cfg
    docker/chart/*.tpl docker/chart/*.txt)
list(TRANSFORM patterns PREPEND ${PROJECT_SOURCE_DIR}/)
file(GLOB_RECURSE pages RELATIVE ${PROJECT_SOURCE_DIR} CONFIGURE_DEPENDS ${patterns})
foreach(page README.md CONTRIBUTING.md ${pages})
  get_filename_component(folder ${page} DIRECTORY)
  install(FILES ${PROJECT_SOURCE_DIR}/${page} DESTINATION ${CMAKE_INSTALL_DOCDIR}/${folder}
          COMPONENT server)
endforeach()

# These paths are absolute, so `cmake --install` leaves them out.
set(for_debian COMPONENT service EXCLUDE_FROM_ALL)
install(FILES cloakroom.service cloakroom-backup.service cloakroom-backup.timer
        DESTINATION /usr/lib/systemd/system ${for_debian})
install(FILES cloakroom.conf DESTINATION /usr/share/cloakroom ${for_debian})  # postinst copies it
install(FILES cloakroom.logrotate DESTINATION /etc/logrotate.d RENAME cloakroom ${for_debian})
install(DIRECTORY DESTINATION /etc/cloakroom ${for_debian})
install(DIRECTORY DESTINATION /var/lib/cloakroom ${for_debian})
install(DIRECTORY DESTINATION /var/backups/cloakroom ${for_debian})
install(DIRECTORY DESTINATION /var/log/cloakroom ${for_debian})
install(FILES ${PROJECT_BINARY_DIR}/copyright DESTINATION /usr/share/doc/cloakroom
        COMPONENT cloakroom-doc EXCLUDE_FROM_ALL)
install(FILES ${PROJECT_SOURCE_DIR}/LICENSE DESTINATION /usr/share/doc/cloakroom-client-dev
        RENAME copyright COMPONENT cloakroom-client-dev-doc EXCLUDE_FROM_ALL)
foreach(package cloakroom cloakroom-client-dev)
  install(FILES ${PROJECT_BINARY_DIR}/changelog.Debian.gz DESTINATION /usr/share/doc/${package}
          COMPONENT ${package}-doc EXCLUDE_FROM_ALL)
endforeach()

# `./dev package` has CPack build both packages.
set(CPACK_GENERATOR DEB)
set(CPACK_SET_DESTDIR ON)
set(CPACK_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_COMPONENTS_ALL server service cloakroom-doc client cloakroom-client-dev-doc)
set(CPACK_COMPONENT_SERVER_GROUP server)
set(CPACK_COMPONENT_SERVICE_GROUP server)
set(CPACK_COMPONENT_CLOAKROOM-DOC_GROUP server)
set(CPACK_COMPONENT_CLIENT_GROUP client)
set(CPACK_COMPONENT_CLOAKROOM-CLIENT-DEV-DOC_GROUP client)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_MAINTAINER "The Cloakroom developers <developers@cloakroom.example>")
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)

set(CPACK_DEBIAN_SERVER_PACKAGE_NAME cloakroom)
set(CPACK_DEBIAN_SERVER_PACKAGE_SECTION database)
set(CPACK_DEBIAN_SERVER_DESCRIPTION "Redis-compatible in-memory session store
Cloakroom stores the sessions of web applications. Redis clients and the
session stores of web frameworks work with it unchanged. Its own commands
create, rotate and revoke sessions, with idle and absolute timeouts.

This package contains the server, which runs as a service, and cloakroom-cli.")
set(CPACK_DEBIAN_SERVER_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_SERVER_PACKAGE_DEPENDS adduser)
set(CPACK_DEBIAN_SERVER_PACKAGE_RECOMMENDS logrotate)
set(CPACK_DEBIAN_SERVER_PACKAGE_CONTROL_EXTRA
    ${CMAKE_CURRENT_SOURCE_DIR}/conffiles ${CMAKE_CURRENT_SOURCE_DIR}/postinst
    ${CMAKE_CURRENT_SOURCE_DIR}/prerm ${CMAKE_CURRENT_SOURCE_DIR}/postrm)

set(CPACK_DEBIAN_CLIENT_PACKAGE_NAME cloakroom-client-dev)
set(CPACK_DEBIAN_CLIENT_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_CLIENT_DESCRIPTION "C++ client library for Cloakroom's sessions
A typed API to create, read, rotate and revoke sessions on
a Cloakroom server. It needs C++20. CMake finds it as Cloakroom, and
pkg-config as cloakroom-client.")
set(CPACK_DEBIAN_CLIENT_PACKAGE_DEPENDS
    "libexpected-dev, libfmt-dev, libhiredis-dev, libssl-dev, pkg-config")
include(CPack)
