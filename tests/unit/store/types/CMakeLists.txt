cloakroom_test(types_test
  SOURCES
    bitmap_test.cc
    distinct_test.cc
    hash_test.cc
    key_test.cc
    policy_test.cc
    preset_test.cc
    session_end_test.cc
    session_rules_test.cc
    session_test.cc
    set_algebra_test.cc
    set_test.cc
    string_test.cc
    token_test.cc
    undelivered_test.cc
  DEPS types env)
