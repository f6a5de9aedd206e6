#include <algorithm>
#include <string>
#include <vector>

#include "tests/sim/cluster/clients.h"

namespace cloakroom {
namespace {

// Enough key pairs to cover every shard, and often a migrating slot.
constexpr size_t kPairs = 8;

/// Pairs of counters, where each pair shares a slot. Every transaction increments all counters.
struct CounterPairs {
  std::vector<std::string> keys;
  int64_t sent = 0;      // the number of transactions that may have been executed
  int64_t promised = 0;  // the guaranteed minimum of every counter
};

class TransactionClient {
 public:
  TransactionClient(World& world, size_t number) : world_(world), client_(world), number_(number) {}

  void Run() {
    while (world_.is_open() && !client_.Ask({"CLUSTER", "SET", "MULTI", "SPLIT"}).ok())
      world_.Sleep(200);
    set_ms_ = world_.now_ms();
    for (Renew(); world_.is_open(); world_.SleepUpTo(40))
      // Use new keys after an uncertain result, because a part of the transaction may still arrive.
      if (!Count(all_.back())) Renew();
    for (const CounterPairs& pairs : all_) {
      const RespValue first = client_.Insist(MGet(pairs, ""));
      const RespValue second = client_.Insist(MGet(pairs, "twin"));
      for (size_t i = 0; i < kPairs && world_.good(); ++i)
        Check(pairs, i, first.elements.at(i).number(), second.elements.at(i).number());
    }
  }

 private:
  void Renew() {
    ++renewals_;
    CounterPairs& pairs = all_.emplace_back();
    for (size_t i = 0; i < kPairs; ++i)
      pairs.keys.push_back(fmt::format("{{pair:{}:{}:{}}}", number_, renewals_, i));
  }

  static Words MGet(const CounterPairs& pairs, const std::string& suffix) {
    Words args = {"MGET"};
    for (const std::string& key : pairs.keys) args.push_back(key + suffix);
    return args;
  }

  void Check(const CounterPairs& pairs, size_t i, int64_t first, int64_t second) {
    if (first != second)
      world_.Problem("{} is {} and {}: a part was executed by halves", pairs.keys[i], first,
                     second);
    else if (first < pairs.promised || first > pairs.sent)
      world_.Problem("{} is {}, but {} was promised and {} transactions were sent", pairs.keys[i],
                     first, pairs.promised, pairs.sent);
  }

  /// Returns whether all commands were queued on one connection.
  bool Queue(const CounterPairs& pairs) {
    std::vector<Words> commands;
    commands.reserve(2 * kPairs + 5);
    for (const std::string& key : pairs.keys) commands.push_back({"INCR", key});
    for (const std::string& key : pairs.keys) commands.push_back({"INCR", key + "twin"});
    commands.push_back(MGet(pairs, ""));
    // WriteFixtures created the "rest:" keys in database 1.
    commands.push_back({"SELECT", "1"});
    commands.push_back({"EXISTS", "rest:0", "rest:1", "rest:2", "rest:3"});
    commands.push_back({"SELECT", "0"});
    commands.push_back(world_.Chance(30) ? Words{"PUBLISH", "pairs", "news"} : Words{"PING"});
    if (!client_.Ask({"MULTI"}).ok()) return false;
    const uint64_t connection = client_.connections();
    return std::ranges::all_of(commands, [&](const Words& args) {
      return client_.Ask(args).text == "QUEUED" && client_.connections() == connection;
    });
  }

  /// Sends a transaction. Returns false if its outcome is not known.
  bool Count(CounterPairs& pairs) {
    if (std::vector<Host*> hosts = world_.Members(); !hosts.empty() && world_.Chance(5))
      client_.GoTo(*world_.Any(hosts));
    if (!Queue(pairs)) {
      static_cast<void>(client_.Ask({"DISCARD"}));
      static_cast<void>(client_.Insist({"SELECT", "0"}));
      // Discard the counters: after a reconnect, an INCR may have run outside the transaction.
      all_.pop_back();
      return false;
    }
    const uint64_t connection = client_.connections();
    const RespValue reply = client_.Ask({"EXEC"});
    if (!reply.ok()) return RecordFailure(pairs, reply);
    ++pairs.sent;
    if (world_.topology().shards.size() > 1) world_.Count("split transactions");
    if (reply.elements.size() != 2 * kPairs + 5 || reply.elements[2 * kPairs + 2].number() != 4) {
      world_.Problem("EXEC lacks replies, or has not followed SELECT");
      return false;
    }
    if (world_.weather != World::Weather::kFaults) pairs.promised = pairs.sent;
    int64_t least = pairs.sent;
    for (size_t i = 0; i < kPairs; ++i) {
      const int64_t first = reply.elements[i].number();
      Check(pairs, i, first, reply.elements[kPairs + i].number());
      Check(pairs, i, first, reply.elements[2 * kPairs].elements.at(i).number());
      least = std::min(least, first);
    }
    if (world_.Chance(20) && client_.Ask({"WAIT", "1", "300"}).number() > 0 &&
        client_.connections() == connection)
      pairs.promised = least;
    return true;
  }

  /// Records a failed EXEC. Returns whether the error guarantees that nothing was executed.
  bool RecordFailure(CounterPairs& pairs, const RespValue& reply) {
    const auto has = [&](std::string_view arg) {
      return reply.text.find(arg) != std::string::npos;
    };
    const bool is_lost = reply.kind == RespValue::Kind::kLost || has("without MULTI");
    const bool is_early = has("CROSSSLOT") && world_.now_ms() - set_ms_ < 3000;
    // Without injected faults, slot migration must not make a transaction fail.
    if (world_.weather == World::Weather::kCalm && !is_lost && !is_early && !has("NOREPLICAS"))
      world_.Problem("{} answers EXEC with {}", client_.node(), reply.text);
    if (!is_lost && !reply.Says("PARTIAL") && !reply.Says("UNCERTAIN")) return true;
    ++pairs.sent;
    return false;
  }

  World& world_;
  RespClient client_;
  const size_t number_;
  size_t renewals_ = 0;
  std::vector<CounterPairs> all_;
  int64_t set_ms_ = 0;
};

}  // namespace

void UseSplitTransactions(World& world) {
  for (const size_t number : {0U, 1U})
    world.Spawn([&world, number] { TransactionClient(world, number).Run(); });
}

}  // namespace cloakroom
