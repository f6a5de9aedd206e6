#include "redis_compat/dispatch/shard_forecast.h"

#include <algorithm>
#include <iterator>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/cluster/cluster_settings.h"
#include "store/base/coding.h"
#include "store/base/hash.h"
#include "store/base/number.h"
#include "store/cluster/topology/recovery_settings.h"

namespace cloakroom {
namespace {

// The minimum interval between reports to other nodes, unless the forecast has a new row.
constexpr TimeMs kTellChangeMs = 100;
// Reports are repeated for nodes that have restarted or missed one.
constexpr TimeMs kTellAgainMs = 1000;
// After a cross-slot command, the cluster waits this long before adding a second shard. The wait
// exceeds a day, so that a nightly job can renew it.
constexpr TimeMs kSplitHoldMs = 25 * 3'600'000;
// The wait before adding a second shard grows in steps of this size, to limit topology changes.
constexpr TimeMs kSplitHoldStepMs = 1'800'000;
// After the forecast is reset, clients get this long to show that they still need a single shard.
constexpr TimeMs kSplitHoldAfterResetMs = 5000;

struct Advice {
  std::string_view reason;
  std::string_view remedy;
};

/// The reason and remedy for each Obstacle, indexed by its value.
constexpr Advice kAdvice[] = {
    {},
    {"keys", "Give its keys the same {tag}"},
    {"multi", "Use CLUSTER SET MULTI SPLIT or give the keys of the transaction the same {tag}"},
    {"watch", "Give the keys of WATCH and of the transaction the same {tag}"},
    {"nested", "Send it outside of MULTI and scripts"},
    {"script_keys", "Give all keys that the script uses the same {tag} and name one in KEYS"},
    {"script_asks_all", "Send commands that ask all shards outside of the script"},
    {"pattern", "Begin the patterns of BY and GET with the {tag} of the key"},
    {"databases", "Do without it because shards cannot swap databases together"},
    {"large_value", "Give both keys the same {tag} or keep the value below 2 MB"},
    {"cluster_client_port", "Give its keys the same {tag} or connect to the main port"},
};

bool IsCommandName(std::string_view name) {
  constexpr size_t kBytesMax = 64;
  return !name.empty() && name.size() <= kBytesMax &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789.|_-") == std::string::npos;
}

/// Whether a script call is the probe that Redisson sends at its start. The probe reads two fixed
/// keys only to see whether the server replies CROSSSLOT, and Redisson accepts either outcome.
bool IsRedissonProbe(Args args) {
  return args.size() >= 5 && args[2] == "2" && args[3] == "test1" && args[4] == "test2" &&
         args[1].starts_with("redis.call('get', KEYS[1]");
}

}  // namespace

const Topology* ShardForecast::topology() const {
  return server_.cluster == nullptr ? nullptr : server_.cluster->topology();
}

bool ShardForecast::HasManyShards() const {
  return topology() != nullptr && topology()->shards.size() > 1;
}

void ShardForecast::RecordCommand(const ClientState& client, const Command& command, Args args) {
  const CommandSpec& spec = *command.spec;
  const bool is_script = (spec.flags & kRunsScripts) != 0;
  Obstacle obstacle = is_script ? std::exchange(in_script_, Obstacle::kNone) : Obstacle::kNone;
  if (is_script && IsRedissonProbe(args)) return;
  // RecordQueue and ScriptRunner check the commands inside transactions and scripts.
  const bool is_free =
      client.multi.in_exec || (spec.routing.split != nullptr && !client.origin.cluster_aware);
  keys_.clear();
  if (!is_free && FindKeys(spec, args, keys_) && keys_.size() > 1 && !HasManyShards())
    if (const Obstacle its = PlaceOf(spec, args, {}).ObstacleFor(client.origin.cluster_aware);
        its != Obstacle::kNone)
      obstacle = its;
  constexpr size_t kKeysKept = 1024;
  if (keys_.capacity() > kKeysKept) std::vector<size_t>().swap(keys_);
  Count(command, obstacle);
}

void ShardForecast::RecordQueue(const ClientState& client, const Command& exec) {
  if (HasManyShards()) return;
  QueueSlots slots;
  for (const ClientState::WatchedKey& watched : client.multi.watched)
    slots.AddSlot(SlotOf(watched.key));
  bool needs_primary = !client.multi.watched.empty();
  // A queued command that changes the connection or administers the node.
  const Command* of_node = nullptr;
  client.multi.queue.ForEach([&](const Command& command, Args args) {
    if (NeedsPrimary(*command.spec)) {
      needs_primary = true;
      slots.Add(command, args, PlaceOf(*command.spec, args, {}));
    } else if ((command.spec->flags & kNoScript) != 0) {
      of_node = &command;
    }
  });
  if (needs_primary && of_node != nullptr && !client.origin.cluster_aware)
    Count(*of_node, Obstacle::kNested);
  Count(slots.misfit() != nullptr ? *slots.misfit() : exec,
        slots.ObstacleFor({.watches = !client.multi.watched.empty(),
                           .cluster_aware = client.origin.cluster_aware,
                           .splits = SplitsTransactions(topology())}));
}

bool ShardForecast::Refuses(const Command& command, Obstacle obstacle) {
  if (HasManyShards()) return true;
  Count(command, obstacle);
  return false;
}

void ShardForecast::Count(const Command& command, Obstacle obstacle) {
  const uint64_t call = command.stats.calls + 1;
  if (obstacle == Obstacle::kNone || std::exchange(counted_call_[command.id], call) == call) return;
  unrecorded_[obstacle] = &command;
  const bool is_new = ++own_[{command.full_name, obstacle}] == 1;
  pause_ms_ = std::min(pause_ms_, is_new ? 0 : kTellChangeMs);
}

std::vector<ShardForecast::Row> ShardForecast::Rows() const {
  Counts all = own_;
  for (const auto& [node, counts] : received_)
    for (const auto& [what, calls] : counts) all[what] += calls;
  std::vector<Row> rows;
  for (const auto& [what, calls] : all) {
    const Advice& advice = kAdvice[static_cast<size_t>(what.second)];
    rows.push_back({what.first, what.second, calls, advice.reason, advice.remedy});
  }
  return rows;
}

std::vector<ShardForecast::Row> ShardForecast::OpenRows() const {
  if (HasManyShards()) return {};
  std::vector<Row> rows = Rows();
  if (SplitsTransactions(topology()))
    std::erase_if(rows, [](const Row& row) { return row.obstacle == Obstacle::kTransaction; });
  return rows;
}

void ShardForecast::Reset() {
  Clear();
  resets_ = true;
}

// Resets the forecast. The empty counts are still sent, because other nodes may hold the old ones.
void ShardForecast::Clear() {
  own_.clear();
  received_.clear();
  unrecorded_.clear();
  hold_max_ms_ = kSplitHoldAfterResetMs;
  counted_call_ = {};
  pause_ms_ = 0;
}

// Sends a Forecast message, whose format is in redis_compat/cluster/PROTOCOL.md.
void ShardForecast::Tell(TimeMs now, FunctionRef<void(NodeId to, std::string_view payload)> post) {
  if (now - told_ms_ < pause_ms_ || topology() == nullptr) [[likely]]
    return;
  told_ms_ = now;
  pause_ms_ = own_.empty() || HasManyShards() ? kNever : kTellAgainMs;
  std::string payload;
  AppendVarint(payload, std::exchange(resets_, false) ? 1 : 0);
  for (const auto& [what, calls] : own_) {
    AppendSized(payload, what.first);
    AppendVarint(payload, static_cast<uint64_t>(what.second));
    AppendVarint(payload, calls);
  }
  for (const TopologyNode& node : topology()->nodes)
    if (node.id != server_.cluster->self()) post(node.id, payload);
}

// Each hold is a topology setting named after its reason. The value is the expiry in Unix
// milliseconds, followed by a command name.
bool ShardForecast::Change(Topology& next, TimeMs wall_ms) {
  bool changes = false;
  for (size_t i = 1; i < std::size(kAdvice); ++i) {
    const auto obstacle = static_cast<Obstacle>(i);
    const std::string name = std::string(kSingleShardSetting) += kAdvice[i].reason;
    const auto setting = next.settings.find(name);
    const std::string_view value =
        setting == next.settings.end() ? std::string_view() : setting->second;
    const size_t space = std::min(value.find(' '), value.size());
    TimeMs until_ms = 0;
    const TimeMs left_ms = ParseInteger(value.substr(0, space), until_ms) ? until_ms - wall_ms : 0;
    const bool is_moot =
        next.shards.size() > 1 || (obstacle == Obstacle::kTransaction && SplitsTransactions(&next));
    if (const auto met = unrecorded_.find(obstacle); met != unrecorded_.end()) {
      if (is_moot || left_ms > kSplitHoldMs - kSplitHoldStepMs) {
        unrecorded_.erase(met);
        continue;
      }
      next.settings[name] = fmt::format("{} {}", wall_ms + kSplitHoldMs, met->second->full_name);
      changes = true;
    } else if (!value.empty() && server_.cluster->serves()) {
      if (is_moot || left_ms <= 0)
        next.settings.erase(setting);
      else if (left_ms > hold_max_ms_ && std::ranges::count(Rows(), obstacle, &Row::obstacle) == 0)
        setting->second = fmt::format("{}{}", wall_ms + hold_max_ms_, value.substr(space));
      else
        continue;
      changes = true;
    }
  }
  if (!changes) hold_max_ms_ = kNever;
  return changes;
}

void ShardForecast::Receive(NodeId from, std::string_view payload) {
  ByteReader in(payload);
  const bool resets = in.Varint() != 0;
  Counts counts;
  while (in.left() > 0 && counts.size() < kCommandsMax) {
    const std::string_view command = in.Sized();
    const uint64_t obstacle = in.Varint();
    const uint64_t calls = in.Varint();
    if (!IsCommandName(command)) in.Fail();
    // Skip obstacles that only a newer build knows.
    if (obstacle != 0 && obstacle < std::size(kAdvice))
      counts[{std::string(command), static_cast<Obstacle>(obstacle)}] = calls;
  }
  if (!in.ok()) return;
  if (resets) Clear();
  received_[from] = std::move(counts);
}

}  // namespace cloakroom
