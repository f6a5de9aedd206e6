add_subdirectory(cpp)
if(NOT CLOAKROOM_SERVER)
  return()
endif()

# The work of `cloakroom-cli table`, `copy-in`, `sessions` and `audit`, which go through millions of rows.
file(GLOB tables CONFIGURE_DEPENDS cli/table/*.cc cli/table/file/*.cc cli/copy_in/*.cc
     cli/incident/*.cc cli/format/*.cc cli/connection/*.cc cli/shell/reply_text.cc
     cli/shell/session_tables.cc cli/shell/user_labels.cc cli/shell/user_names.cc
     cli/shell/user_tables.cc)
cloakroom_library(cloakroom_tables server ${tables})
# What is not inlined, the linker takes from the unoptimized rest of the tool.
target_compile_options(cloakroom_tables PRIVATE ${warm} ${server_options}
                       $<$<CXX_COMPILER_ID:GNU>:-finline-small-functions>)
target_link_libraries(cloakroom_tables PUBLIC cloakroom_client cloakroom_server absl::time ${CSV})

# The prompt, the web console and backups.
include(cli/console/pages.cmake)
file(GLOB parts CONFIGURE_DEPENDS cli/backup/*.cc cli/console/*.cc cli/shell/*.cc)
list(REMOVE_ITEM parts ${tables})
cloakroom_library(cloakroom_tool server ${parts} ${console_pages})
target_compile_options(cloakroom_tool PRIVATE ${cold} ${server_options})
target_link_libraries(cloakroom_tool PUBLIC cloakroom_tables PRIVATE ${EDIT})

# The rest of the tool mostly waits for servers, so ./dev does not optimize it. CLI11 throws.
file(GLOB tool CONFIGURE_DEPENDS cli/*.cc cli/cluster/*.cc cli/commands/*.cc cli/ring/*.cc)
add_executable(cloakroom-cli ${tool})
target_compile_options(cloakroom-cli PRIVATE -fexceptions ${unoptimized})
target_link_libraries(cloakroom-cli PRIVATE cloakroom_tool cloakroom_commit CLI11::CLI11)
