#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "store/collections/stream_value.h"
#include "store/op/write_batch.h"
#include "store/operations/data/key.h"

namespace cloakroom {

/// A consumer group with its name and its stream. Valid until the keyspace changes.
struct LocatedGroup {
  StreamView stream;
  std::string_view name;
  const StreamGroup* group = nullptr;  // nullptr: the key or the group does not exist

  /// `entry` is a stream or nullptr.
  LocatedGroup(const Entry* entry, std::string_view its_name)
      : stream(entry), name(its_name), group(stream.groups().Find(name)) {}
};

/// How many of the stream's entries `group` has yet to deliver. No value: deleted entries make the
/// counters useless.
[[nodiscard]] std::optional<int64_t> LagOf(const StreamView& stream, const StreamGroup& group);

/// How long ago `time` was. A time that has come from a faster clock counts as now.
[[nodiscard]] inline TimeMs IdleSince(TimeMs time, TimeMs now) {
  return time < now ? now - time : 0;
}

/// Removes the pending entries with `ids` from an existing group, and returns how many it has.
/// Sorts `ids`.
size_t Acknowledge(const LocatedKey& key, const LocatedGroup& at, std::span<StreamId> ids,
                   WriteBatch& batch);

/// The changes that one request of a consumer makes to its group. Each step sees the earlier ones.
class ConsumerRequest {
 public:
  /// The group must exist. The consumer is created if it does not.
  ConsumerRequest(const LocatedGroup& at, std::string_view consumer, TimeMs now);

  [[nodiscard]] const StreamView& stream() const { return at_.stream; }
  [[nodiscard]] bool creates_consumer() const { return consumer_ == nullptr; }

  /// Takes up to `count` entries that the group has not delivered, and returns their indexes.
  ///   awaits_ack  whether they become pending
  ItemRange Deliver(size_t count, bool awaits_ack);
  /// Delivers up to `count` of the consumer's own pending entries after `after` again. The result
  /// includes the ids of entries that the stream no longer has.
  [[nodiscard]] std::vector<StreamId> Redeliver(StreamId after, size_t count);

  struct Claim {
    TimeMs idle_min = 0;
    TimeMs delivered = 0;                 // the entry's new time
    std::optional<int64_t> deliveries{};  // replaces the entry's counter
    bool counts = true;                   // otherwise increments it
    bool forces = false;                  // takes an entry of the stream that is not pending
  };
  enum class Claimed : uint8_t { kYes, kNo, kDeleted };
  /// Gives a pending entry to the consumer. If the stream no longer has it, the entry is
  /// acknowledged instead (kDeleted).
  Claimed Take(StreamId id, const Claim& claim);
  /// Moves the group's last id forward to `id`, if that is greater.
  ///   is_delivery  whether that counts as reading one entry
  void SkipTo(StreamId id, bool is_delivery);

  /// Adds the ops for all steps. A request that changes nothing still records that the consumer was
  /// seen, but at most every 10 ms, so that polling does not fill the log.
  void Finish(uint32_t db, const KeyRef& key, WriteBatch& batch) const;

 private:
  struct Delivery {
    TimeMs time;
    int64_t count;
  };
  [[nodiscard]] std::optional<Delivery> FindPending(StreamId id) const;

  const LocatedGroup at_;
  const std::string_view name_;
  const StreamConsumer* const consumer_;
  const TimeMs now_;
  StreamId last_;
  int64_t entries_read_;
  bool is_active_ = false;
  std::map<StreamId, std::optional<Delivery>> changed_;  // no value: it is no longer pending
};

}  // namespace cloakroom
