#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "store/base/result.h"
#include "store/collections/stream_value.h"
#include "store/op/write_batch.h"
#include "store/operations/data/key.h"

namespace cloakroom {

/// The id that a client asks for. A missing part is generated.
struct WantedStreamId {
  std::optional<uint64_t> ms{};
  std::optional<uint64_t> sequence{};
};

/// The id of the entry after `last`. Generated ids never go back, even if `wall_ms` does.
///   errors  kInvalid  the wanted id is not greater than `last`, or no id is
[[nodiscard]] Result<StreamId> NextStreamId(StreamId last, const WantedStreamId& wanted,
                                            TimeMs wall_ms);

/// Which of a stream's oldest entries to remove. By default, none.
struct StreamTrim {
  size_t length_max = SIZE_MAX;
  StreamId id_min{};
  /// Removes entries only in runs of EntriesPerRedisNode, so that few commands need a second op.
  bool is_approximate = false;
  size_t removed_max = SIZE_MAX;
};

/// Trims the stream at `key`, and returns the number of removed entries. O(log size).
///   added  the id of an entry that `batch` already appends to `stream`
size_t TrimStream(const LocatedKey& key, const StreamView& stream, std::optional<StreamId> added,
                  const StreamTrim& trim, WriteBatch& batch);

/// Removes the entries with `ids`, and returns how many of them exist.
size_t RemoveStreamEntries(const LocatedKey& key, std::vector<StreamId> ids, WriteBatch& batch);

/// Replaces the head of the stream at `key`, which must exist.
///   errors  kInvalid  the head contradicts the stream's entries or deletions
[[nodiscard]] Result<void> SetStreamHead(const LocatedKey& key, const StreamHead& head,
                                         WriteBatch& batch);

}  // namespace cloakroom
