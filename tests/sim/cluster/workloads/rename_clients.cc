#include <algorithm>
#include <cstdlib>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "redis_compat/dispatch/dispatcher.h"
#include "tests/sim/cluster/clients.h"
#include "tests/sim/cluster/resp_client.h"
#include "tests/sim/cluster/row_post.h"

namespace cloakroom {
namespace {

/// A client that renames keys across shards. Each scenario uses a fresh pair of keys, so any
/// corruption remains visible for the final check.
class Renamer {
 public:
  Renamer(World& world, size_t number)
      : world_(world), client_(world), rival_(world), name_(fmt::format("move{}", number)) {
    client_.pause_ms = rival_.pause_ms = 3;
  }

  void Run() {
    using Story = void (Renamer::*)(Pair&);
    const std::vector<Story> stories = {
        &Renamer::Rename, &Renamer::RenameAndDelete, &Renamer::RenameAndDelete, &Renamer::Swap,
        &Renamer::Copy,   &Renamer::MoveMembers};
    for (; world_.storms(); world_.SleepUpTo(80)) {
      const size_t number = pairs_.size();
      Pair& pair = pairs_.emplace_back(
          Pair{fmt::format("{}:{}:from", name_, number), fmt::format("{}:{}:to", name_, number)});
      (this->*world_.Any(stories))(pair);
    }
    while (world_.is_open()) world_.Sleep(100);
    if (!world_.Await(20'000, [this] { return IsAllSettled(); }))
      world_.Problem("a lock or a receipt stays for good");
    for (const Pair& pair : pairs_) Check(pair);
  }

 private:
  static constexpr int64_t kPairLifeMs = 3'600'000;

  struct Pair {
    std::string from;
    std::string to;
    /// The allowed final values of the two keys, as "from/to" strings. An empty list allows any.
    std::vector<std::string> ends{};
    bool are_sets = false;
    int64_t written_ms = 0;
  };

  [[nodiscard]] bool HasFaults() const { return world_.weather == World::Weather::kFaults; }

  RespValue Use(RespClient& client, const Words& args, std::string_view expected = "?") {
    RespValue reply = client.Use(args, expected);
    if (reply.Says("TRYAGAIN The key") && world_.weather == World::Weather::kCalm)
      world_.Problem("{} gives up although nothing has failed", args[0]);
    return reply;
  }

  /// Whether the client's last write is guaranteed to survive a failover.
  [[nodiscard]] bool IsPromised(RespClient& client) {
    const uint64_t connection = client.connections();
    return !HasFaults() ||
           (client.Ask({"WAIT", "1", "300"}).number() > 0 && client.connections() == connection);
  }

  [[nodiscard]] bool Write(Pair& pair, const std::string& key, const std::string& value) {
    pair.written_ms = world_.now_ms();
    return Use(client_, {"SET", key, value, "PX", std::to_string(kPairLifeMs)}).ok() &&
           IsPromised(client_);
  }

  /// Runs both functions concurrently, and waits for them to finish.
  void Together(const std::function<void()>& own, const std::function<void()>& of_rival) {
    bool has_ended = false;
    world_.Spawn([&] {
      of_rival();
      has_ended = true;
    });
    own();
    while (!has_ended) world_.Yield();
  }

  /// Sends a command, and records the expected state: `done` if it is applied, `undone` if not.
  void Send(Pair& pair, const Words& args, const std::string& undone, const std::string& done) {
    const RespValue reply = Use(client_, args);
    pair.ends = {undone, done};
    if (reply.Says("TRYAGAIN") || reply.Says("CLUSTERDOWN")) pair.ends = {undone};
    if (!reply.ok()) return world_.Count("renames that fail");
    if ((reply.text == "0") != (undone == done))
      world_.Problem("{} of {} answers {}", args[0], pair.from, reply.text);
    if (IsPromised(client_)) pair.ends = {done};
    world_.Count("renames");
  }

  void Rename(Pair& pair) {
    const bool is_taken = world_.Chance(40);
    if ((is_taken && !Write(pair, pair.to, "old")) || !Write(pair, pair.from, "v")) return;
    const bool replaces = world_.Chance(50);
    Send(pair, {replaces ? "RENAME" : "RENAMENX", pair.from, pair.to}, is_taken ? "v/old" : "v/",
         is_taken && !replaces ? "v/old" : "/v");
  }

  void Copy(Pair& pair) {
    if (Write(pair, pair.from, "v")) Send(pair, {"COPY", pair.from, pair.to}, "v/", "v/v");
  }

  /// Renames a key while another client deletes the target as soon as it appears.
  void RenameAndDelete(Pair& pair) {
    if (!Write(pair, pair.from, "v")) return;
    bool is_renaming = true;
    std::optional<bool> is_deleted = false;  // unset if the outcome of the delete is unknown
    const auto rename = [&] {
      Send(pair, {"RENAME", pair.from, pair.to}, "v/", "/v");
      is_renaming = false;
    };
    Together(rename, [&] {
      while (is_renaming && is_deleted == false && world_.good()) {
        const RespValue deleted = Use(rival_, {"DEL", pair.to});
        if (deleted.ok() && deleted.number() == 0) continue;
        is_deleted = deleted.ok() && IsPromised(rival_) ? std::optional(true) : std::nullopt;
        if (is_deleted == true && Use(rival_, {"GET", pair.from}).text == "v")
          world_.Problem("{} is read after {} has had its value", pair.from, pair.to);
      }
    });
    if (!is_deleted) pair.ends = {"v/", "/v", "/"};
    if (is_deleted != true) return;
    pair.ends = {"/"};
    world_.Count("deleted targets");
  }

  /// Renames two keys to each other concurrently.
  void Swap(Pair& pair) {
    if (!Write(pair, pair.from, "v") || !Write(pair, pair.to, "w")) return;
    RespValue there;
    RespValue back;
    Together(
        [&] {
          there = Use(client_, {"RENAME", pair.from, pair.to});
        },
        [&] {
          back = Use(rival_, {"RENAME", pair.to, pair.from});
        });
    pair.ends = {"v/", "/w"};
    if (HasFaults() || !there.ok() || !back.ok()) pair.ends = {"v/", "/w", "/v", "w/", "v/w"};
    world_.Count("swaps");
  }

  /// Two clients concurrently move the same members between two sets in opposite directions.
  void MoveMembers(Pair& pair) {
    const Words members = {"a", "b", "c"};
    pair.are_sets = true;
    if (!Use(client_, {"SADD", pair.from, "a", "b", "c"}).ok() || !IsPromised(client_)) return;
    const auto move = [&](RespClient& client, const std::string& from, const std::string& to) {
      for (int left = 4; left > 0; --left)
        if (Use(client, {"SMOVE", from, to, world_.Any(members)}).number() == 1)
          world_.Count("moved members");
    };
    Together([&] { move(client_, pair.from, pair.to); }, [&] { move(rival_, pair.to, pair.from); });
    pair.ends = {"abc"};
  }

  [[nodiscard]] bool IsAllSettled() {
    return std::ranges::all_of(world_.topology().shards, [this](const TopologyShard& shard) {
      Host* const host = world_.HostOf(shard.primary);
      if (host == nullptr || !host->runs()) return false;
      const Keyspace& keys = host->server().dispatcher().shard().keys();
      return keys.OwnSize(kLocksDb) + keys.OwnSize(kReceiptsDb) == 0;
    });
  }

  void Check(const Pair& pair) {
    if (pair.ends.empty()) return;
    std::string end;
    if (pair.are_sets) {
      for (const std::string& key : {pair.from, pair.to})
        for (const RespValue& member : client_.Insist({"SMEMBERS", key}).elements)
          end += member.text;
      std::ranges::sort(end);
    } else {
      end = client_.Insist({"GET", pair.from}).text + "/";
      end += client_.Insist({"GET", pair.to}).text;
    }
    if (std::ranges::count(pair.ends, end) == 0)
      world_.Problem("{} and {} end as {}, not as {}", pair.from, pair.to, end, pair.ends[0]);
    if (!end.ends_with("/v")) return;
    const int64_t left_ms = client_.Insist({"PTTL", pair.to}).number();
    const int64_t wanted_ms = kPairLifeMs - (world_.now_ms() - pair.written_ms);
    if (std::abs(left_ms - wanted_ms) > 15'000)
      world_.Problem("{} ends in {} ms, not in {}", pair.to, left_ms, wanted_ms);
  }

  World& world_;
  RespClient client_;
  RespClient rival_;
  const std::string name_;
  std::vector<Pair> pairs_;
};

}  // namespace

void UseRenames(World& world) {
  world.Spawn([&world] { DisturbRowMessages(world); });
  for (size_t i = 0; i < 3; ++i) world.Spawn([&world, i] { Renamer(world, i).Run(); });
}

}  // namespace cloakroom
