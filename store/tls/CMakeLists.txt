cloakroom_library(tls
  SOURCES certificates.cc shared_keys.cc tls_connection.cc tls_context.cc tls_error.cc tls_layer.cc
          tls_network.cc tls_stream.cc tls_wire.cc
  DEPS env PkgConfig::SSL)
