#include "store/cluster/logins/scattered_namespaces.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "store/base/hash.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

// This setting has a '0' or '1' for each hash bucket of namespaces, and is absent if all are '0'.
constexpr const char* kReuseSetting = "reuse-revokes";
constexpr size_t kReuseBuckets = 128;

// A setting's value is "yes", or the OwnersNumber and the shards without scattered sessions:
// "815:[0][2]".

// A new kBlocksSetting comes with a temporary companion setting. A shard marks the companion when
// it announces its scattered sessions, and then refuses transactions that add more. Once the
// companion is gone, all scattered sessions are therefore known.
constexpr std::string_view kNewPrefix = "new-";

std::string MarkOf(ShardId shard) { return fmt::format("[{}]", shard); }

bool IsMarked(const std::string& value, ShardId shard) {
  return value.find(MarkOf(shard)) != std::string::npos;
}

/// Ensures that the setting `name` exists without the mark of `self`. Returns whether `next`
/// changed.
bool Keep(Topology& next, const std::string& name, ShardId self) {
  const auto [at, is_new] = next.settings.try_emplace(name, "yes");
  if (!IsMarked(at->second, self)) return is_new;
  at->second.erase(at->second.find(MarkOf(self)), MarkOf(self).size());
  return true;
}

/// Adds the mark of `self` to the setting `name`, or removes the setting if all other shards have
/// marked it. Returns whether `next` changed.
bool Release(Topology& next, const std::string& name, ShardId self) {
  std::string& value = next.settings.at(name);
  const std::string owners = fmt::format("{}:", OwnersNumber(next));
  if (!value.starts_with(owners)) value = owners;
  if (IsMarked(value, self)) return false;
  value += MarkOf(self);
  const auto is_marked = [&value](const SlotRange& range) { return IsMarked(value, range.shard); };
  if (std::ranges::all_of(next.slots, is_marked)) next.settings.erase(name);
  return true;
}

}  // namespace

bool MayRevokeOnReuse(const std::map<std::string, std::string>& settings, std::string_view ns) {
  const auto found = settings.find(kReuseSetting);
  if (found == settings.end()) return false;
  const std::string& buckets = found->second;
  return ns.empty() || buckets.size() != kReuseBuckets ||
         buckets[SlotOf(ns) % kReuseBuckets] == '1';
}

/// Updates the setting behind MayRevokeOnReuse. Every shard has the policies, so one shard is
/// enough.
bool ScatteredNamespaces::ChangeReuse(Topology& next, ShardId self) {
  constexpr int64_t kPauseUsPerNamespace = 5;
  const SessionSpace& sessions = shard_.keys().sessions();
  const TopologyShard* const owner = next.OwnerOf(0);
  if (owner == nullptr || owner->id != self || clock_.MonotonicUs() < next_reuse_check_us_)
    return false;
  std::string buckets(kReuseBuckets,
                      sessions.PolicyOf(nullptr).on_reuse == OnReuse::kRevoke ? '1' : '0');
  sessions.namespaces().ForEach([&buckets](const Namespace& ns) {
    if (ns.policy && ns.policy->on_reuse == OnReuse::kRevoke)
      buckets[SlotOf(ns.name) % kReuseBuckets] = '1';
  });
  const bool changes = buckets.find('1') == std::string::npos
                           ? next.settings.erase(kReuseSetting) != 0
                           : std::exchange(next.settings[kReuseSetting], buckets) != buckets;
  if (!changes)
    next_reuse_check_us_ = clock_.MonotonicUs() +
                           kPauseUsPerNamespace * static_cast<int64_t>(sessions.NamespaceCount());
  return changes;
}

bool ScatteredNamespaces::Admit(const Topology& newest, ShardId self, const std::string& name,
                                FunctionRef<bool(uint64_t version)> all_know) {
  const int64_t now_us = clock_.MonotonicUs();
  wanted_us_[name] = now_us;
  const auto setting = newest.settings.find(name);
  const auto proposed = proposed_.find(name);
  if (setting == newest.settings.end() || IsMarked(setting->second, self) ||
      (proposed != proposed_.end() && proposed->second >= newest.version)) {
    standing_.erase(name);
    return false;
  }
  // Wait until all primaries know the setting, or one could log a user out without asking this
  // shard.
  const Since since = standing_.try_emplace(name, Since{newest.version, now_us}).first->second;
  return now_us - since.us >= kSpreadUs ||
         (all_know(since.version) && !newest.settings.contains(NamespaceSetting(kNewPrefix, name)));
}

bool ScatteredNamespaces::Change(Topology& next, ShardId self) {
  const int64_t now_us = clock_.MonotonicUs();
  std::erase_if(wanted_us_,
                [now_us](const auto& each) { return now_us - each.second > kWantedUs; });
  std::erase_if(proposed_, [&next](const auto& each) { return each.second < next.version; });
  const SessionSpace& sessions = shard_.keys().sessions();
  std::set<std::string> needed;
  for (const auto& [name, since_us] : wanted_us_) needed.insert(name);
  for (const std::string& ns : sessions.namespaces().with_scattered())
    needed.insert(NamespaceSetting(kScatteredSetting, ns));
  for (const auto& [ns, records] : sessions.history().scattered())
    needed.insert(NamespaceSetting(kScatteredHistorySetting, ns));
  shard_.keys().ForEachBlockNamespace(
      [&needed](std::string_view ns) { needed.insert(NamespaceSetting(kBlocksSetting, ns)); });
  bool changes = ChangeReuse(next, self);
  // Any later topology version, even an unchanged one, cancels this shard's pending proposal to
  // report that it has no scattered sessions.
  for (const std::string& name : needed) {
    if (name.starts_with(kBlocksSetting) && !next.settings.contains(name))
      next.settings[NamespaceSetting(kNewPrefix, name)] = "yes";
    if (Keep(next, name, self) || proposed_.contains(name)) changes = true;
  }

  const auto hands_over = [](const TopologyShard& each) { return each.transfer.to != kNoShard; };
  if (std::ranges::any_of(next.shards, hands_over)) return changes;
  std::vector<std::string> unneeded;
  for (const auto& [name, value] : next.settings)
    if ((name.starts_with(kScatteredSetting) || name.starts_with(kScatteredHistorySetting) ||
         name.starts_with(kBlocksSetting) || name.starts_with(kNewPrefix)) &&
        !needed.contains(name))
      unneeded.push_back(name);
  for (const std::string& name : unneeded) {
    if (!Release(next, name, self)) continue;
    standing_.erase(name);
    proposed_[name] = next.version;
    changes = true;
  }
  return changes;
}

}  // namespace cloakroom
