#include "store/merge/merge_dumps.h"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>
#include <vector>

#include "store/base/number.h"
#include "store/op/session_op.h"
#include "store/op/session_policy.h"
#include "store/rdb/dump_loader.h"

namespace cloakroom {
namespace {

constexpr size_t kDumpPieceBytes = size_t{1} << 20;
constexpr size_t kSampledKeysMax = 1024;
// An empty slot range is suspicious if evenly spread keys would occupy this many of its slots.
constexpr size_t kMissedSlotsMin = 16;

class DumpInfoSink final : public IgnoringRdbSink {
 public:
  Result<void> Aux(std::string_view name, std::string_view value) override {
    int64_t number = 0;
    const bool is_number = ParseInteger(value, number);
    if (name == "repl-id") info.history = value;
    if (name == "repl-offset" && is_number) info.offset = number;
    if (name == "ctime" && is_number) saved_s = std::clamp<int64_t>(number, 0, kDeadlineMax / 1000);
    return {};
  }
  Result<void> Begin(const RdbKey& key) override {
    ++info.keys;
    info.slots.set(SlotOf(key.key));
    const uint64_t hash = HashBytes(key.key, key.db);
    if (info.sample.size() < kSampledKeysMax || hash < *info.sample.rbegin())
      info.sample.insert(hash);
    if (info.sample.size() > kSampledKeysMax) info.sample.erase(std::prev(info.sample.end()));
    return {};
  }

  DumpInfo info;
  int64_t saved_s = 0;
};

/// Dumps of different shards share a key only if the key migrated between the two dumps.
bool HaveMostlySameKeys(const DumpInfo& a, const DumpInfo& b) {
  const auto shared =
      std::ranges::count_if(a.sample, [&b](uint64_t hash) { return b.sample.contains(hash); });
  return 2 * static_cast<size_t>(shared) > std::min(a.sample.size(), b.sample.size());
}

}  // namespace

Result<void> ExamineDump(Disk& disk, const SourceSettings& settings, MergeSource& source) {
  TRY(const DiskFilePtr file, disk.OpenNow(source.path, Disk::Mode::kRead));
  DumpInfoSink sink;
  RdbReader reader(sink);
  std::string piece(kDumpPieceBytes, '\0');
  for (uint64_t offset = 0, got = 1; got > 0; offset += got) {
    TRY(got, file->ReadNow(offset, piece));
    TRY_VOID(reader.Feed(std::string_view(piece).substr(0, got)));
  }
  TRY_VOID(reader.Finish());
  sink.info.skips_other_types = settings.skips_other_types;
  source.end.time_ms = sink.saved_s * 1000;
  source.dump = std::make_shared<const DumpInfo>(std::move(sink.info));
  return {};
}

Result<void> LoadDump(Disk& disk, const MergeSource& source, Keyspace& keys) {
  RecordHeader header{.sequence = 0, .epoch = 1, .time_ms = source.end.time_ms};
  const auto commit = [&](WriteBatch& batch) -> Result<void> {
    ++header.sequence;
    keys.Apply(header, batch.bytes(), batch.positions());
    batch.Clear();
    return {};
  };
  WriteBatch beginning;  // Every new keyspace starts with the default policy.
  Add(beginning, SessionPolicyOp{kDefaultNamespace, NewDefaultPolicy()});
  TRY_VOID(commit(beginning));
  DumpLoader loader(disk, keys,
                    {.path = source.path,
                     .now = header.time_ms,
                     .skip_other_types = source.dump->skips_other_types},
                    commit);
  TRY_VOID(loader.Open());
  for (bool more = true; more;) {
    TRY(more, loader.Step(kDumpPieceBytes));
  }
  return {};
}

Result<void> ChooseDumps(std::span<const MergeSource> sources, MergePlan& plan) {
  std::vector<const MergeSource*> dumps;
  for (const MergeSource& source : sources)
    if (source.dump != nullptr) dumps.push_back(&source);
  std::ranges::stable_sort(dumps, std::greater(), [](const MergeSource* each) {
    return std::pair(each->dump->offset, each->wall_ms());
  });
  const ShardId shard =
      plan.parts.empty() ? 0 : std::ranges::min(plan.parts, {}, &MergePart::shard).shard;
  std::vector<MergePart> parts;
  for (const MergeSource* const source : dumps) {
    const DumpInfo& info = *source->dump;
    const auto twin = std::ranges::find_if(parts, [&](const MergePart& part) {
      return !info.history.empty() && part.source->dump->history == info.history;
    });
    if (twin != parts.end()) {
      plan.twins[source] = twin->source;
      continue;
    }
    for (const MergePart& part : parts)
      if (HaveMostlySameKeys(*part.source->dump, info))
        return Fail(Code::kInvalid,
                    "{} and {} have mostly the same keys, but it is unknown which is newer. If "
                    "they are from the same shard, as a primary and its replica are, name only "
                    "one: both would bring deleted keys back",
                    part.source->path, source->path);
    parts.push_back({source, shard, Currency::kBackup, KeySlotsOf(~SlotSet())});
  }
  std::ranges::sort(parts, {}, [](const MergePart& part) {
    return std::pair(part.source->wall_ms(), part.source);
  });
  plan.parts.insert(plan.parts.begin(), parts.begin(), parts.end());
  return {};
}

SlotSet UnlikelyGap(const SlotSet& used) {
  size_t end = 0;
  size_t longest = 0;
  for (size_t slot = 0, run = 0; slot < kSlotCount; ++slot) {
    run = used[slot] ? 0 : run + 1;
    if (run > longest) std::tie(longest, end) = std::pair(run, slot + 1);
  }
  SlotSet gap;
  if (longest * used.count() < kMissedSlotsMin * kSlotCount) return gap;
  for (size_t slot = end - longest; slot < end; ++slot) gap.set(slot);
  return gap;
}

}  // namespace cloakroom
