#include "store/cluster/logins/binding_agreement.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "store/base/coding.h"
#include "store/base/hash.h"
#include "store/base/inject_bug.h"
#include "store/cluster/topology/features.h"
#include "store/operations/sessions/namespace_binding.h"

namespace cloakroom {
namespace {

constexpr std::string_view kBindingSetting = "binding:";
constexpr int64_t kBindingRetryUs = 100'000;

/// The value of a setting: the namespace sized, and then these numbers as varints.
struct BindingSetting {
  std::string ns;
  DatabaseBinding binding = DatabaseBinding::kUnrecorded;
  bool is_order = false;
  uint64_t owners = 0;  // the OwnersNumber for which `confirmed` holds
  std::set<ShardId> confirmed{};

  /// The name has a hash, because a namespace may be too long for it.
  [[nodiscard]] std::string Name() const {
    return fmt::format("{}{:x}", kBindingSetting, HashBytes(ns, 0));
  }
  [[nodiscard]] std::string Encode() const {
    std::string value;
    AppendSized(value, ns);
    AppendVarint(value, static_cast<uint32_t>(binding));
    AppendVarint(value, is_order ? 1 : 0);
    AppendVarint(value, owners);
    for (const ShardId shard : confirmed) AppendVarint(value, shard);
    return value;
  }
};

std::vector<BindingSetting> BindingSettingsOf(const Topology& topology) {
  std::vector<BindingSetting> settings;
  for (auto at = topology.settings.lower_bound(std::string(kBindingSetting));
       at != topology.settings.end() && at->first.starts_with(kBindingSetting); ++at) {
    ByteReader bytes(at->second);
    BindingSetting setting{.ns = std::string(bytes.Sized()),
                           .binding = DatabaseBinding{static_cast<uint32_t>(bytes.Varint())},
                           .is_order = bytes.Varint() != 0,
                           .owners = bytes.Varint()};
    while (bytes.ok() && bytes.left() > 0)
      setting.confirmed.insert(static_cast<ShardId>(bytes.Varint()));
    if (bytes.ok() && IsDecided(setting.binding)) settings.push_back(std::move(setting));
  }
  return settings;
}

/// Whether every shard that owns key slots has confirmed, and no other is about to take some over.
bool IsConfirmedByAll(const Topology& topology, const BindingSetting& setting) {
  const auto has_confirmed = [&setting](const SlotRange& range) {
    return setting.confirmed.contains(range.shard);
  };
  const auto hands_over = [](const TopologyShard& shard) { return shard.transfer.to != kNoShard; };
  return (std::ranges::all_of(topology.slots, has_confirmed) ||
          InjectBug(Bug::kBindingSkipsShards)) &&
         std::ranges::none_of(topology.shards, hands_over);
}

}  // namespace

DatabaseBinding BindingAgreement::OwnBinding(std::string_view ns) const {
  return BindingOf(rpc_.sessions(), rpc_.sessions().FindNamespace(ns));
}

BindingAgreement::Open& BindingAgreement::OpenFor(std::string_view ns) {
  return open_.try_emplace(std::string(ns), Open{rpc_.NowUs()}).first->second;
}

void BindingAgreement::Propose(std::string_view ns, DatabaseBinding binding) {
  if (IsOpen(ns)) return;
  OpenFor(ns).request = Request{binding, /*is_order=*/false};
  has_new_request_ = true;
}

void BindingAgreement::Order(std::string_view ns, DatabaseBinding binding) {
  OpenFor(ns).request = Request{binding, /*is_order=*/true};
  has_new_request_ = true;
}

bool BindingAgreement::IsWorthWaiting(std::string_view ns) const {
  const auto open = open_.find(ns);
  return open != open_.end() && rpc_.NowUs() - open->second.since_us < kWaitUs;
}

bool BindingAgreement::Step() {
  const Topology& newest = rpc_.peers.topology();
  if (newest.version != recorded_version_ && rpc_.NowUs() >= retry_us_) {
    Learn(newest);
    if (Record(newest))
      recorded_version_ = newest.version;
    else
      retry_us_ = rpc_.NowUs() + kBindingRetryUs;
  }
  const bool became_safe =
      unsafe_record_ && rpc_.shard.HasReached(AckLevel::kSafe, *unsafe_record_);
  if (became_safe) unsafe_record_.reset();
  return std::exchange(has_new_request_, false) || became_safe;
}

/// Drops the requests that the topology has answered, and the agreements that have ended.
void BindingAgreement::Learn(const Topology& newest) {
  std::set<std::string> listed;
  for (const BindingSetting& setting : BindingSettingsOf(newest)) {
    listed.insert(setting.ns);
    std::optional<Request>& request = OpenFor(setting.ns).request;
    if (request &&
        (!request->is_order || (setting.is_order && setting.binding == request->binding)))
      request.reset();
  }
  std::erase_if(open_, [&listed](const auto& open) {
    return !open.second.request && !listed.contains(open.first);
  });
}

/// Returns false if the log takes no record now.
bool BindingAgreement::Record(const Topology& newest) {
  const std::vector<BindingSetting> settings = BindingSettingsOf(newest);
  WriteBatch batch;
  // Begin at once, because an old namespace that moves to a shard which has begun would seem new.
  if (AllSupport(newest, Feature::kBindings)) BeginBindings(rpc_.sessions(), batch);
  for (const BindingSetting& setting : settings) {
    const DatabaseBinding own = OwnBinding(setting.ns);
    if (own != setting.binding && (setting.is_order || !IsDecided(own)))
      Add(batch, SessionDatabaseOp{setting.ns, setting.binding});
  }
  if (!batch.empty()) {
    if (!rpc_.MayLog(batch.bytes().size())) return false;
    rpc_.shard.Commit(batch);
  }
  if (!settings.empty()) unsafe_record_ = rpc_.Await(AckLevel::kSafe);
  return true;
}

bool BindingAgreement::Change(Topology& next) const {
  bool changes = false;
  const auto store = [&](const BindingSetting& setting) {
    const std::string value = setting.Encode();
    changes = std::exchange(next.settings[setting.Name()], value) != value || changes;
  };
  // Until Step has seen this topology, the requests and the shard's bindings may be outdated.
  if (open_.empty() || rpc_.peers.topology().version != recorded_version_) return false;
  const uint64_t owners = OwnersNumber(next);
  for (BindingSetting& setting : BindingSettingsOf(next)) {
    const DatabaseBinding own = OwnBinding(setting.ns);
    // A binding that a shard already has wins, such as that of a namespace from before bindings.
    if (!setting.is_order && IsDecided(own) && own != setting.binding)
      setting = {.ns = setting.ns, .binding = own, .is_order = true};
    if (std::exchange(setting.owners, owners) != owners) setting.confirmed.clear();
    if (own == setting.binding && !unsafe_record_) setting.confirmed.insert(rpc_.shard_id);
    store(setting);
    if (IsConfirmedByAll(next, setting)) changes = next.settings.erase(setting.Name()) != 0;
  }
  for (const auto& [ns, open] : open_)
    if (open.request) store({ns, open.request->binding, open.request->is_order, owners});
  return changes;
}

void BindingAgreement::Stop() {
  open_.clear();
  recorded_version_ = 0;
  unsafe_record_.reset();
}

}  // namespace cloakroom
