# libFuzzer targets (clang): cloakroom_fuzz(NAME) builds NAME_fuzz from NAME_fuzz.cc and
# runs it for CLOAKROOM_FUZZ_SECONDS from tests/fuzz/corpus/NAME.
add_custom_target(fuzz_targets)
set(CLOAKROOM_FUZZ_SECONDS 120 CACHE STRING "How long each fuzz target runs")
function(cloakroom_fuzz name)
  add_executable(${name}_fuzz ${name}_fuzz.cc)
  target_link_libraries(${name}_fuzz PRIVATE cloakroom_server cloakroom_support)
  target_link_options(${name}_fuzz PRIVATE -fsanitize=fuzzer)
  add_dependencies(fuzz_targets ${name}_fuzz)
  add_test(NAME fuzz_${name}
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run.sh $<TARGET_FILE:${name}_fuzz>
                   ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name} ${CLOAKROOM_FUZZ_SECONDS})
  set_tests_properties(fuzz_${name} PROPERTIES LABELS fuzz TIMEOUT 600)
endfunction()

file(GLOB targets CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *_fuzz.cc)
foreach(target ${targets})
  string(REPLACE _fuzz.cc "" name ${target})
  cloakroom_fuzz(${name})
endforeach()
