cloakroom_test(base_test
  SOURCES chunk_arena_test.cc coding_test.cc crc32c_test.cc dated_name_test.cc format_test.cc
          hash_test.cc host_name_test.cc number_test.cc put_test.cc result_test.cc shown_text_test.cc
          wipe_stack_test.cc
  DEPS base)
