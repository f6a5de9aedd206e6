#include "redis_compat/cluster/subscription_log.h"

#include <utility>

#include "store/base/check.h"
#include "store/base/inject_bug.h"

namespace cloakroom {
namespace {

struct SubscriptionEntry {
  Topic topic;
  std::string_view name;
  uint32_t subscribers;
};

SubscriptionEntry ReadSubscriptionEntry(ByteReader& in) {
  const SubscriptionEntry entry{static_cast<Topic>(in.Int<uint8_t>()), in.Sized(),
                                static_cast<uint32_t>(in.Varint())};
  if (entry.topic > Topic::kShard || entry.name.size() > SubscriptionLog::kNameBytesMax) in.Fail();
  return entry;
}

}  // namespace

void SubscriptionLog::Append(Topic topic, std::string_view name, size_t subscribers) {
  if (name.size() > kNameBytesMax) return;
  AppendInt(entries_, static_cast<uint8_t>(topic));
  AppendSized(entries_, name);
  AppendVarint(entries_, subscribers);
}

void SubscriptionLog::Rewrite(FunctionRef<void()> append_all) {
  ++id_;
  std::string().swap(entries_);
  append_all();
  snapshot_bytes_ = size();
}

void SubscriptionLog::WritePage(size_t offset, std::string& out) const {
  DCHECK(offset <= size());
  const std::string_view rest = std::string_view(entries_).substr(offset);
  size_t bytes = 0;
  for (ByteReader in(rest); in.left() > 0 && bytes < kPageBytes;) {
    static_cast<void>(ReadSubscriptionEntry(in));
    if (!in.ok()) break;  // the peer has asked for an offset inside an entry
    bytes = rest.size() - in.left();
  }
  AppendVarint(out, id_);
  AppendVarint(out, offset);
  AppendVarint(out, size());
  out += rest.substr(0, bytes);
}

size_t SubscriptionLog::ReadPosition(ByteReader& in) const {
  const uint64_t id = in.Varint();
  const uint64_t offset = in.Varint();
  return id == id_ && offset <= size() ? offset : 0;
}

SubscriptionTable::Outcome SubscriptionTable::ReadPage(ByteReader& in, size_t bytes_max) {
  const uint64_t log_id = in.Varint();
  const uint64_t begin = in.Varint();
  const uint64_t log_bytes = in.Varint();
  const bool has_gap = begin > (log_id == log_id_ ? offset_ : 0);
  if (!in.ok() || (has_gap && !InjectBug(Bug::kSkipsLostSubscriptions))) return Outcome::kUnusable;
  if (std::exchange(log_id_, log_id) != log_id) Rewind();
  const uint64_t end = begin + in.left();
  while (in.left() > 0) {
    const bool is_new = end - in.left() >= offset_;
    const SubscriptionEntry entry = ReadSubscriptionEntry(in);
    if (!in.ok()) return Outcome::kUnusable;
    if (is_new) Set(entry.topic, entry.name, entry.subscribers, bytes_max);
  }
  const bool has_advanced = end > offset_;
  if (has_advanced) offset_ = end;
  if (offset_ < log_bytes) return has_advanced ? Outcome::kAdvanced : Outcome::kUnusable;
  if (std::exchange(has_old_generations_, false) && !InjectBug(Bug::kKeepsOldSubscriptions))
    EraseOldGenerations();
  return Outcome::kCurrent;
}

void SubscriptionTable::WritePosition(std::string& out) const {
  AppendVarint(out, log_id_);
  AppendVarint(out, offset_);
}

void SubscriptionTable::Rewind() {
  offset_ = 0;
  ++generation_;
  has_old_generations_ = true;
  has_skipped_names_ = false;
}

size_t SubscriptionTable::BytesOf(std::string_view name, const Count& count) {
  constexpr size_t kOverheadBytes = 96;  // per-name overhead of the hash table
  return kOverheadBytes + name.size() + (count.pattern ? count.pattern->memory_bytes() : 0);
}

void SubscriptionTable::Set(Topic topic, std::string_view name, uint32_t subscribers,
                            size_t bytes_max) {
  Names& names = names_[static_cast<size_t>(topic)];
  if (const auto found = names.find(name); found != names.end()) {
    found->second.subscribers = subscribers;
    found->second.generation = generation_;
    if (subscribers > 0) return;
    memory_bytes_ -= BytesOf(name, found->second);
    names.erase(found);
    return;
  }
  if (subscribers == 0) return;
  Count count{subscribers, generation_};
  if (topic == Topic::kPattern) count.pattern = std::make_unique<Glob>(name);
  if (memory_bytes_ + BytesOf(name, count) > bytes_max) {
    has_skipped_names_ = true;
    return;
  }
  memory_bytes_ += BytesOf(name, count);
  names.emplace(name, std::move(count));
}

/// Erases the names that the current log has never mentioned.
void SubscriptionTable::EraseOldGenerations() {
  for (Names& names : names_) {
    std::erase_if(names, [this](const auto& each) {
      const bool is_old = each.second.generation != generation_;
      if (is_old) memory_bytes_ -= BytesOf(each.first, each.second);
      return is_old;
    });
    if (names.size() < names.bucket_count() / 4) names.rehash(0);
  }
}

uint64_t SubscriptionTable::SubscribersOf(Topic topic, std::string_view name) const {
  const auto found = Of(topic).find(name);
  return found == Of(topic).end() ? 0 : found->second.subscribers;
}

uint64_t SubscriptionTable::ReceiversOf(std::string_view channel, bool sharded) const {
  if (sharded) return SubscribersOf(Topic::kShard, channel);
  uint64_t receivers = SubscribersOf(Topic::kChannel, channel);
  for (const auto& [name, count] : Of(Topic::kPattern))
    if (count.pattern->Matches(channel)) receivers += count.subscribers;
  return receivers;
}

void SubscriptionTable::ForEach(Topic topic, FunctionRef<void(std::string_view name)> visit) const {
  for (const auto& [name, count] : Of(topic)) visit(name);
}

}  // namespace cloakroom
