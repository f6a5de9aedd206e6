#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "store/collections/hash_value.h"
#include "store/keyspace/keyspace.h"
#include "store/keyspace/keyspace_capture.h"
#include "store/snapshot/image_encoder.h"
#include "store/snapshot/image_format.h"

namespace cloakroom {

/// The image of a keyspace at the moment when the scan is made, as bytes: the header, blocks, the
/// end. The keyspace may continue to change. The scan opens no file and no socket.
///
/// The server pays for Step, and for the first change of each key that Step has not reached. The
/// old value of such a key goes to the output at once.
class ImageScan {
 public:
  struct Options {
    int zstd_level = kZstdLevel;  // 0: not compressed
  };

  /// Begins the image of `keys`, between two records. Cheap. A keyspace has one scan at a time, and
  /// must outlive it.
  ///   header  names the newest record, and a time that is not before that record's or any Sweep's
  ImageScan(Keyspace& keys, const ImageHeader& header, const Options& options)
      : encoder_(header, keys, keys.origin(), options.zstd_level),
        capture_(keys, header.time_ms, encoder_) {}

  /// Scans about `units` entries, elements or KiB of large strings, about 1 us each. True: the
  /// whole image, with its end, is in the output.
  bool Step(size_t units) {
    if (!done_ && capture_.Step(units)) {
      done_ = true;
      encoder_.Finish();
    }
    return done_;
  }

  /// Takes the finished bytes.
  [[nodiscard]] std::string Take() { return encoder_.Take(); }
  /// How many finished bytes wait to be taken. The caller of Step should wait while the disk is
  /// slow. Changes of keys add bytes nevertheless.
  [[nodiscard]] size_t pending_bytes() const { return encoder_.pending_bytes(); }
  /// About how much memory the scan and its output take.
  [[nodiscard]] size_t memory_bytes() const {
    return encoder_.memory_bytes() + capture_.memory_bytes();
  }
  [[nodiscard]] size_t largest_bytes() const { return encoder_.largest_bytes(); }
  /// How many sessions, tombstones, marks and keys are in the image so far.
  [[nodiscard]] uint64_t entries() const { return encoder_.entries(); }
  /// The most that entries() can become. It also counts what is dead and not freed yet.
  [[nodiscard]] uint64_t entries_expected() const { return capture_.expected(); }

 private:
  ImageEncoder encoder_;
  KeyspaceCapture capture_;
  bool done_ = false;
};

}  // namespace cloakroom
