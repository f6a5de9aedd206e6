cloakroom_library(tls
  SOURCES certificates.cc openssl_records.cc session_cache.cc shared_keys.cc tls13_records.cc
          tls_context.cc tls_error.cc tls_handshake.cc tls_layer.cc tls_network.cc tls_stream.cc
          tls_wire.cc traffic_key.cc verified_chains.cc
  DEPS env PkgConfig::SSL)
