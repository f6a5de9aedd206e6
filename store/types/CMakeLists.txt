cloakroom_library(types
  SOURCES
    bit_fields.cc
    bitmap.cc
    distinct.cc
    far_login.cc
    hash.cc
    hash_deadline.cc
    key.cc
    logout_quota.cc policy.cc
    quota.cc
    session_create.cc
    session_rotate.cc
    session_rules.cc
    session_use.cc
    set.cc
    set_algebra.cc
    string.cc
    subsequence.cc
    token.cc
    undelivered.cc
    user.cc
  DEPS base env op keyspace PkgConfig::CRYPTO)
