#include "client/cli/copy_in/size_estimate.h"

#include <algorithm>
#include <array>
#include <bit>
#include <optional>
#include <string>

#include "client/cli/copy_in/ledger.h"
#include "store/base/hash.h"
#include "store/rdb/rdb_import.h"

namespace cloakroom::copy_in {
namespace {

// Each magnitude is sampled until it reaches one of these limits, and then once in kSampledOneIn.
constexpr uint64_t kSampledKeys = 200;
constexpr uint64_t kSampledBytes = uint64_t{16} << 20;
constexpr uint64_t kSampledOneIn = 100;
// Reading a larger value would stall the source, so it is assumed to keep its size.
constexpr size_t kSampleBytesMax = size_t{64} << 20;

class Estimate {
 public:
  Estimate(SourceReader& reader, Peer& target) : reader_(reader), target_(target) {}

  [[nodiscard]] Result<Growth> Run(FunctionRef<void(uint64_t keys)> progress) {
    Source& source = reader_.source();
    uint64_t count = 0;
    for (const PeerAddress& primary : source.primaries()) {
      TRY(const auto sizes, source.DatabaseSizes(primary));
      for (const auto& [db, size] : sizes) {
        magnitudes_ = {};
        std::string cursor = "0";
        do {
          std::vector<std::string> keys;
          TRY(cursor, reader_.Scan(primary, db, cursor, keys));
          TRY_VOID(SubtractPresent(db, keys));
          TRY_VOID(Add(db, keys));
          progress(count += keys.size());
        } while (cursor != "0");
      }
    }
    return growth_;
  }

 private:
  /// The keys whose sizes in the source have the same number of bits. The first has unknown sizes.
  struct Magnitude {
    uint64_t keys = 0;
    uint64_t requested_bytes = 0;  // of the samples, in the source
    // The samples that have arrived.
    double source_bytes = 0;
    double own_bytes = 0;

    [[nodiscard]] bool TakesSample(size_t bytes) {
      const bool is_early = keys < kSampledKeys && requested_bytes < kSampledBytes;
      if ((keys++ % kSampledOneIn != 0 && !is_early) || bytes > kSampleBytesMax) return false;
      requested_bytes += bytes;
      return true;
    }
    [[nodiscard]] int64_t OwnSizeOf(size_t bytes) const {
      const double ratio = source_bytes > 0 ? own_bytes / source_bytes : 1;
      return static_cast<int64_t>(ratio * static_cast<double>(bytes));
    }
  };

  /// Subtracts the values that the copy will replace. Each other key needs a ledger entry.
  [[nodiscard]] Result<void> SubtractPresent(uint32_t db, const std::vector<std::string>& keys) {
    target_.Select(db);
    for (const std::string& key : keys) target_.Add({"MEMORY", "USAGE", key});
    for (const std::string& key : keys) {
      const Result<ReplyPtr> reply = target_.Next();
      if (!reply) return Fail(reply.error().code, "database {}: {}", db, reply.error().message);
      const uint32_t slot = SlotOf(key);
      if ((*reply)->type == REDIS_REPLY_INTEGER)
        growth_.slots[slot].lasting_bytes -= (*reply)->integer;
      else
        growth_.slots[slot].ledger_bytes += Ledger::EntryBytes(key, ++ledger_entries_[slot]);
    }
    return {};
  }

  [[nodiscard]] Result<void> Add(uint32_t db, const std::vector<std::string>& keys) {
    std::vector<Query> queries;
    queries.reserve(keys.size());
    for (const std::string& key : keys) queries.push_back({queries.size(), key, {}});
    TRY(const SourceReader::Sizes measured, reader_.Measure(db, queries));
    const auto size_of = [&](size_t i) { return measured[i].value_or(1); };
    const auto magnitude_of = [&](size_t i) -> Magnitude& {
      return magnitudes_[static_cast<size_t>(std::bit_width(measured[i].value_or(0)))];
    };
    std::vector<std::string> samples;
    std::vector<size_t> sampled;
    std::vector<size_t> others;
    for (size_t i = 0; i < keys.size(); ++i) {
      const bool is_sample = magnitude_of(i).TakesSample(size_of(i));
      (is_sample ? sampled : others).push_back(i);
      if (is_sample) samples.push_back(keys[i]);
    }
    const auto visit = [&](size_t nth, const SourceReader::Value& value) -> Result<void> {
      constexpr int64_t kTimerBytes = 8;
      if (!value.exists) return {};
      DumpFootprint footprint = FootprintOf(scratch_, value.payload);
      if (value.expiry_ms != 0) footprint.held_bytes += kTimerBytes;
      Magnitude& magnitude = magnitude_of(sampled[nth]);
      magnitude.source_bytes += static_cast<double>(size_of(sampled[nth]));
      magnitude.own_bytes += static_cast<double>(footprint.held_bytes);
      AddKey(samples[nth], footprint);
      return {};
    };
    TRY_VOID(reader_.Fetch(db, samples, /*with_payloads=*/true, visit));
    for (const size_t i : others) AddKey(keys[i], {magnitude_of(i).OwnSizeOf(size_of(i))});
    return {};
  }

  void AddKey(std::string_view key, const DumpFootprint& footprint) {
    Growth::Slot& slot = growth_.slots[SlotOf(key)];
    slot.lasting_bytes += static_cast<int64_t>(key.size()) + footprint.held_bytes;
    slot.reserve_bytes = std::max(slot.reserve_bytes, footprint.reserve_bytes);
    slot.largest_bytes = std::max(slot.largest_bytes, footprint.held_bytes);
  }

  SourceReader& reader_;
  Peer& target_;
  Keyspace scratch_{1, 0};
  std::array<Magnitude, 65> magnitudes_{};  // of the current database
  std::vector<uint64_t> ledger_entries_ = std::vector<uint64_t>(kSlotCount);
  Growth growth_;
};

}  // namespace

Result<Growth> EstimateGrowth(SourceReader& source, Peer& target,
                              FunctionRef<void(uint64_t keys)> progress) {
  return Estimate(source, target).Run(progress);
}

}  // namespace cloakroom::copy_in
