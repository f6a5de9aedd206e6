# libFuzzer targets (clang): cloakroom_fuzz(NAME) builds NAME_fuzz from NAME_fuzz.cc and
# runs it from tests/fuzz/corpus/NAME.
add_custom_target(fuzz_targets)
function(cloakroom_fuzz name)
  add_executable(${name}_fuzz ${name}_fuzz.cc)
  cloakroom_reuse_headers(${name}_fuzz cloakroom_headers)
  target_link_libraries(${name}_fuzz PRIVATE cloakroom_server cloakroom_support)
  target_link_options(${name}_fuzz PRIVATE -fsanitize=fuzzer)
  add_dependencies(fuzz_targets ${name}_fuzz)
  add_test(NAME fuzz_${name}
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run.sh $<TARGET_FILE:${name}_fuzz>
                   ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name})
  set_tests_properties(fuzz_${name} PROPERTIES PROCESSORS 2)
  cloakroom_label(fuzz_${name} fuzz NEEDS ${name}_fuzz)
endfunction()

file(GLOB targets CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *_fuzz.cc)
foreach(target ${targets})
  string(REPLACE _fuzz.cc "" name ${target})
  cloakroom_fuzz(${name})
endforeach()
target_link_libraries(table_file_fuzz PRIVATE cloakroom_tables)
target_link_libraries(cli_text_fuzz PRIVATE cloakroom_tool)
target_link_libraries(console_request_fuzz PRIVATE cloakroom_tool)
