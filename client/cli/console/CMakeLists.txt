# The files of pages/ become string literals.
file(GLOB pages CONFIGURE_DEPENDS pages/*)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${pages})
set(cases "")
foreach(page ${pages})
  get_filename_component(name ${page} NAME)
  file(READ ${page} text)
  string(APPEND cases "  if (name == \"/${name}\") return R\"page(${text})page\";\n")
endforeach()
file(CONFIGURE OUTPUT pages.cc @ONLY CONTENT [[
#include "client/cli/console/pages.h"
std::string_view cloakroom::console::PageFile(std::string_view name) {
@cases@  return {};
}
]])
set(embedded ${CMAKE_CURRENT_BINARY_DIR}/pages.cc)
set_source_files_properties(${embedded} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

file(GLOB console CONFIGURE_DEPENDS *.cc)
cloakroom_library(cloakroom_console server ${console} ${embedded})
target_compile_options(cloakroom_console PRIVATE ${cold} ${server_options})
target_link_libraries(cloakroom_console PUBLIC cloakroom_client cloakroom_server cloakroom_words)
