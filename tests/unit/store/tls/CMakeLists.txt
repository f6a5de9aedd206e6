cloakroom_test(tls_test SEEDED
  SOURCES openssl_peer_test.cc tls_context_test.cc tls_stream_test.cc
  DEPS tls)
