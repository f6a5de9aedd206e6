#pragma once

#include "store/keyspace/compress_options.h"

namespace cloakroom {

/// Options with which a keyspace compresses all that it can at once.
///   is_tight  also while it is loaded, and with one dictionary for each type
inline CompressOptions EagerCompression(bool is_tight) {
  CompressOptions options;
  options.idle_ms = 0;
  options.samples_min = 2;
  options.table_bytes_max = is_tight ? 1 : 0;
  return options;
}

}  // namespace cloakroom
