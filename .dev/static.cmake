# Replaces the shared libraries that were found with their static forms, so that the programs need
# only glibc and OpenSSL. OpenSSL stays shared, to get the system's updates and settings.
# So does a library of which the distribution has no static form.

# Replaces the paths in the named list.
function(cloakroom_prefer_static paths)
  set(chosen "")
  foreach(path IN LISTS ${paths})
    if(NOT path MATCHES "/lib(ssl|crypto|m|atomic)\\.so" AND path MATCHES "^(/.+)\\.so[.0-9]*$")
      foreach(static ${CMAKE_MATCH_1}.a ${CMAKE_MATCH_1}_a.a)  # libuv before 1.45 has the second
        if(EXISTS ${static})
          set(path ${static})
        endif()
      endforeach()
    endif()
    list(APPEND chosen "${path}")
  endforeach()
  set(${paths} "${chosen}" PARENT_SCOPE)
endfunction()

get_directory_property(imported IMPORTED_TARGETS)
foreach(target ${imported})
  foreach(property INTERFACE_LINK_LIBRARIES IMPORTED_LOCATION_NONE IMPORTED_LOCATION_RELEASE)
    get_target_property(libraries ${target} ${property})
    if(libraries)
      cloakroom_prefer_static(libraries)
      set_property(TARGET ${target} PROPERTY ${property} "${libraries}")
    endif()
  endforeach()
endforeach()

foreach(name tinfo bsd md)  # what libedit uses
  find_library(EDIT_${name} ${name})
  if(EDIT_${name})
    list(APPEND EDIT ${EDIT_${name}})
  endif()
endforeach()
cloakroom_prefer_static(EDIT)
cloakroom_prefer_static(CSV)

# The compiler's runtime is newer than that of most systems.
add_link_options(-static-libstdc++ -static-libgcc)

# Link-time optimization hides calls of malloc from the linker, which might then leave jemalloc out.
target_link_options(cloakroom_malloc INTERFACE LINKER:--undefined=malloc)

# Debian has fmt and liblzf as sources instead of static libraries.
set(cloakroom_fmt_form -header-only)
find_package(liblzf CONFIG QUIET)
if(TARGET liblzf::embed)
  add_library(cloakroom_lzf STATIC)
  target_link_libraries(cloakroom_lzf PRIVATE liblzf::embed)
  set_target_properties(cloakroom_lzf PROPERTIES COMPILE_OPTIONS -w UNITY_BUILD OFF)
  get_target_property(libraries PkgConfig::LIBRARIES INTERFACE_LINK_LIBRARIES)
  list(TRANSFORM libraries REPLACE ".*/liblzf\\.so" cloakroom_lzf)
  set_property(TARGET PkgConfig::LIBRARIES PROPERTY INTERFACE_LINK_LIBRARIES ${libraries})
endif()
