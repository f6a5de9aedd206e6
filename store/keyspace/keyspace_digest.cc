#include "store/keyspace/keyspace_digest.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <map>
#include <string_view>
#include <tuple>
#include <unordered_map>
#include <utility>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/base/hash.h"
#include "store/collections/value_types.h"
#include "store/keyspace/keyspace_capture.h"
#include "store/op/session_history_op.h"
#include "store/op/session_op.h"
#include "store/sessions/capture_sink.h"

namespace cloakroom {
namespace {

/// An order-independent sum of 128-bit hashes.
struct Sum {
  uint64_t high = 0;
  uint64_t low = 0;

  [[nodiscard]] static Sum Of(std::string_view bytes) {
    return {HashBytes(bytes, 0x636C'6F61'6B72'6F6F), HashBytes(bytes, 0x6D2E'6469'6765'7374)};
  }
  Sum& operator+=(const Sum& other) {
    high += other.high;
    low += other.low;
    return *this;
  }
};

enum class Part : char {
  kPolicy,
  kSession,
  kItem,
  kTombstone,
  kMark,
  kKey,
  kBytes,
  kElement,
  kEnded,
  kBinding
};

/// Builds the input of a hash from numbers and length-prefixed strings.
class Fingerprint {
 public:
  Fingerprint& Begin(Part part) {
    bytes_.assign(1, static_cast<char>(part));
    return *this;
  }
  /// Adds the hash of the enclosing object to the fingerprint.
  Fingerprint& Of(const Sum& whole) { return Number(whole.high).Number(whole.low); }
  Fingerprint& Number(uint64_t value) {
    AppendVarint(bytes_, value);
    return *this;
  }
  Fingerprint& Time(TimeMs value) { return Number(static_cast<uint64_t>(value)); }
  Fingerprint& Text(std::string_view text) {
    AppendSized(bytes_, text);
    return *this;
  }
  [[nodiscard]] Sum sum() const { return Sum::Of(bytes_); }

 private:
  std::string bytes_;
};

/// Buffers a namespace's session history, because the digest can select a user's newest records
/// only after seeing all of them.
struct DigestedHistory {
  struct Record {
    uint64_t user_hash;
    decltype(std::declval<EndedSession>().order()) order;
    Sum sum;
    bool is_gap;
  };

  /// Sums the hashes of the history records that KeepNewest would keep for each user. Gap markers
  /// are excluded, because the digest must equal that of the last release.
  [[nodiscard]] Sum SumOfNewest(size_t records_max) {
    std::ranges::sort(records, std::greater(),
                      [](const Record& each) { return std::tie(each.user_hash, each.order); });
    Sum all;
    for (size_t i = 0, left = 0; i < records.size(); ++i) {
      if (i == 0 || records[i].user_hash != records[i - 1].user_hash) left = records_max;
      if (records[i].is_gap) left = 0;
      if (left == 0) continue;
      all += records[i].sum;
      --left;
    }
    return all;
  }

  std::deque<Record> records;
  bool has_loss = false;
};

class DigestSink final : public CaptureSink {
 public:
  [[nodiscard]] Sum sum() {
    Sum all = sum_;
    for (auto& [ns, history] : histories_)
      if (!history.has_loss) all += history.SumOfNewest(HistoryMaxOf(ns));
    return all;
  }
  [[nodiscard]] size_t memory_bytes() const { return records_ * sizeof(DigestedHistory::Record); }

  void OnSerial(uint64_t /*serial*/) override {}
  void OnNamespace(uint32_t id, std::string_view name, const SessionPolicy* policy,
                   DatabaseBinding binding) override {
    names_.emplace(id, name);
    if (policy != nullptr) history_max_.emplace(name, policy->history_max);
    // Equal states differ in whether they have recorded that a namespace is pending or unbound.
    if (binding >= DatabaseBinding::kLifted)
      sum_ += fingerprint_.Begin(Part::kBinding)
                  .Text(name)
                  .Number(static_cast<uint32_t>(binding))
                  .sum();
    // Every keyspace starts with the default policy, so the digest excludes it.
    const bool from_the_start =
        name == kDefaultNamespace && policy != nullptr && *policy == SessionPolicy();
    if (policy == nullptr || from_the_start) return;
    std::string bytes;
    AppendPolicy(bytes, *policy);
    sum_ += fingerprint_.Begin(Part::kPolicy).Text(name).Text(bytes).sum();
  }
  void OnSession(const CapturedSession& session) override;
  void OnTombstone(const SessionKey& key, TimeMs until) override {
    sum_ += fingerprint_.Begin(Part::kTombstone).Text(key.view()).Time(until).sum();
  }
  void OnRotatedToken(const SessionKey& key, TimeMs until, const RotatedToken& rotated) override {
    sum_ += fingerprint_.Begin(Part::kTombstone)
                .Text(key.view())
                .Time(until)
                .Text(rotated.session.view())
                .Text(rotated.nonce.view())
                .sum();
  }
  void OnEnded(std::string_view record) override {
    const EndedSession read = ViewEnded(record);
    DigestedHistory& history = histories_[std::string(read.is_loss() ? read.user : read.ns)];
    history.has_loss = history.has_loss || read.is_loss();
    if (history.has_loss) return;
    history.records.push_back({HashBytes(read.user, 0), read.order(),
                               fingerprint_.Begin(Part::kEnded).Text(record).sum(), read.is_gap()});
    ++records_;
  }
  void OnUserRevoked(uint32_t ns, std::string_view user, TimeMs at, TimeMs until) override {
    sum_ +=
        fingerprint_.Begin(Part::kMark).Text(names_.at(ns)).Text(user).Time(at).Time(until).sum();
  }
  void OnEntry(uint32_t db, const Entry& entry) override;
  void OnLarge(const LargeEntry& entry) override {
    const Sum key = AddKey(entry.db, entry.key, entry.type, entry.deadline);
    large_.emplace(entry.number, Large{key, 0, entry.size});
  }
  void OnBytes(uint64_t number, std::string_view bytes) override {
    Large& large = large_.at(number);
    AddBytes(large.key, large.done, bytes);
    Done(number, large, bytes.size());
  }
  void OnElement(uint64_t number, ValueType type, const Element& element) override {
    Large& large = large_.at(number);
    AddElement(large.key, type, large.done, element);
    Done(number, large, 1);
  }

 private:
  /// An entry whose value comes in parts.
  struct Large {
    Sum key;
    uint64_t done;
    uint64_t size;
  };

  [[nodiscard]] size_t HistoryMaxOf(std::string_view ns) const {
    for (const std::string_view name : {ns, kDefaultNamespace})
      if (const auto found = history_max_.find(name); found != history_max_.end())
        return found->second;
    return kHistoryMaxDefault;
  }
  Sum AddKey(uint32_t db, std::string_view key, ValueType type, TimeMs deadline) {
    const Sum sum = fingerprint_.Begin(Part::kKey)
                        .Number(db)
                        .Number(static_cast<uint64_t>(type))
                        .Text(key)
                        .Time(deadline)
                        .sum();
    sum_ += sum;
    return sum;
  }
  void AddBytes(const Sum& key, uint64_t at, std::string_view bytes) {
    sum_ += fingerprint_.Begin(Part::kBytes).Of(key).Number(at).Text(bytes).sum();
  }
  void AddElement(const Sum& key, ValueType type, uint64_t index, const Element& element) {
    fingerprint_.Begin(Part::kElement).Of(key).Text(element.name).Text(element.value);
    if (element.deadline != kNoDeadline) fingerprint_.Time(element.deadline);
    if (TypeOf(type).named() == nullptr) fingerprint_.Number(index);
    sum_ += fingerprint_.sum();
  }
  void Done(uint64_t number, Large& large, uint64_t size) {
    large.done += size;
    if (large.done == large.size) large_.erase(number);
  }
  void AddItem(const Sum& session, const SessionItem& item, bool meta) {
    sum_ += fingerprint_.Begin(Part::kItem)
                .Of(session)
                .Number(meta ? 1 : 0)
                .Text(item.name)
                .Text(item.value)
                .Number(item.version)
                .Number(item.deleted ? 1 : 0)
                .sum();
  }

  Sum sum_;
  Fingerprint fingerprint_;
  std::unordered_map<uint32_t, std::string> names_;         // namespace names by id
  std::unordered_map<uint64_t, Large> large_;               // large entries by capture number
  std::map<std::string, size_t, std::less<>> history_max_;  // history limits by namespace
  std::map<std::string, DigestedHistory> histories_;        // session histories by namespace
  size_t records_ = 0;                                      // the total number of history records
};

void DigestSink::OnSession(const CapturedSession& session) {
  const SessionView& view = session.view;
  fingerprint_.Begin(Part::kSession)
      .Text(view.key)
      .Text(names_.at(view.ns))
      .Text(view.user)
      .Text(view.handle().view())
      .Number((view.flags & SessionView::kByPut) | (view.awaits_use ? SessionView::kAwaitsUse : 0))
      .Number(view.version)
      .Number(uint64_t{view.logged_out} << 32 | view.forgotten)
      .Time(session.deadline)
      .Time(view.created)
      .Time(view.seen)
      .Time(view.abs_start)
      .Time(view.auth_at)
      .Time(view.idle_ms)
      .Time(view.abs_ms)
      .Text(view.rotated);
  for (const RotatedToken& rotated : session.rotated)
    fingerprint_.Text(rotated.nonce.view()).Time(rotated.grace_until).Time(rotated.rotated_at);
  const Sum sum = fingerprint_.sum();
  sum_ += sum;
  ForEachMeta(view, session.names, [&](const SessionItem& item) { AddItem(sum, item, true); });
  ForEachField(view, session.names, [&](const SessionItem& item) { AddItem(sum, item, false); });
}

void DigestSink::OnEntry(uint32_t db, const Entry& entry) {
  const Sum key = AddKey(db, entry.key(), entry.type(), entry.deadline());
  if (entry.type() == ValueType::kString) return AddBytes(key, 0, entry.value());
  uint64_t index = 0;
  TypeOf(entry.type()).ForEach(entry, kBeforeAllDeadlines, [&](const Element& element) {
    AddElement(key, entry.type(), index++, element);
  });
}

}  // namespace

struct KeyspaceDigest::Impl {
  Impl(Keyspace& keys, TimeMs time) : capture(keys, time, sink) {}

  DigestSink sink;
  KeyspaceCapture capture;
  bool done = false;
};

KeyspaceDigest::KeyspaceDigest(Keyspace& keys, TimeMs time)
    : impl_(std::make_unique<Impl>(keys, time)) {}
KeyspaceDigest::~KeyspaceDigest() = default;

bool KeyspaceDigest::Step(size_t budget) {
  Impl& impl = *impl_;
  if (!impl.done) impl.done = impl.capture.Step(budget);
  return impl.done;
}

size_t KeyspaceDigest::memory_bytes() const {
  return impl_->sink.memory_bytes() + impl_->capture.memory_bytes();
}

std::string KeyspaceDigest::Text() const {
  CHECK(impl_->done);
  const Sum sum = impl_->sink.sum();
  return fmt::format("{:016x}{:016x}", sum.high, sum.low);
}

}  // namespace cloakroom
