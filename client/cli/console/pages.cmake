# The files of pages/ become string literals, in the source `console_pages`.
file(GLOB pages CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/pages/*)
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
set(console_pages ${CMAKE_CURRENT_BINARY_DIR}/pages.cc)
set_source_files_properties(${console_pages} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
