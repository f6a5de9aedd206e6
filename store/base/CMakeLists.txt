cloakroom_library(base
  SOURCES chunk_arena.cc crc32c.cc dated_name.cc format.cc hash.cc host_name.cc log.cc
          memory_size.cc number.cc put.cc shown_text.cc text_lines.cc utf8.cc wipe_stack.cc
  DEPS fmt::fmt PkgConfig::XXHASH)
