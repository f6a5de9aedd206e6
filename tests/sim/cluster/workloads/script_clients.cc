#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "redis_compat/command/cluster/shared_scripts.h"
#include "redis_compat/script/sha1_text.h"
#include "tests/sim/cluster/clients.h"

namespace cloakroom {
namespace {

constexpr uint64_t kScriptKeys = 24;  // enough keys to cover every shard

std::string HashOfScript(const std::string& text) {
  const Sha1Text sha = Sha1TextOf(text);
  return {sha.data(), sha.size()};
}

/// Checks that a loaded script is available on every node until it is flushed, and on none
/// afterwards. The check is relaxed under faults, which may kill every node that knows of a script
/// or a flush.
class ScriptCaller {
 public:
  explicit ScriptCaller(World& world)
      : world_(world), client_(world), is_strict_(world.weather != World::Weather::kFaults) {}

  void Run() {
    while (world_.is_open()) {
      const uint64_t random = world_.random().Below(40);
      if (known_.empty() || random < 8)
        Send();
      else if (random == 8)
        Flush();
      else
        Call(world_.Any(random < 14 && !flushed_.empty() ? flushed_ : known_));
    }
    std::erase_if(known_, [this](const std::string& sha) { return !is_strict_ && !AnyHas(sha); });
    is_strict_ = true;  // the cluster has recovered from all faults
    Send();
    for (const Host* const host : world_.Members()) {
      client_.GoTo(*host);
      for (const std::string& sha : known_) Call(sha);
    }
  }

 private:
  std::string AnyKey() { return fmt::format("scripted:{}", world_.random().Below(kScriptKeys)); }

  bool AnyHas(const std::string& sha) {
    return std::ranges::any_of(world_.Members(), [&sha](Host* host) {
      return host->runs() && host->server().control().cluster->scripts()->Find(sha) != nullptr;
    });
  }

  void Send() {
    // Make a few scripts too large for a single cluster message.
    const std::string text = fmt::format("redis.call('INCR', KEYS[1]) return {} --{}", ++sent_,
                                         std::string(world_.Chance(2) ? 300'000 : 0, '-'));
    const RespValue reply = client_.Use(world_.Chance(25) ? Words{"SCRIPT", "LOAD", text}
                                                          : Words{"EVAL", text, "1", AnyKey()});
    if (!reply.ok()) return;
    known_.push_back(HashOfScript(text));
    const std::vector<Host*> members = world_.Members();
    if (world_.Chance(50)) client_.GoTo(*world_.Any(members));
    const uint64_t pause_ms = std::exchange(client_.pause_ms, 1);
    Call(known_.back());
    client_.pause_ms = pause_ms;
  }

  void Flush() {
    const bool is_done = client_.Use({"SCRIPT", "FLUSH"}).ok();
    if (is_done) flushed_ = known_;
    known_.clear();
    // Wait out an unacknowledged SCRIPT FLUSH, which could still delete scripts loaded after it.
    if (!is_done) world_.Sleep(client_.patience_ms);
  }

  void Call(const std::string& sha) {
    const RespValue reply = client_.Use({"EVALSHA", sha, "1", AnyKey()}, "NOSCRIPT");
    if (reply.ok()) world_.Count("scripts called by hash");
    const bool is_known = std::ranges::count(known_, sha) > 0;
    if (is_strict_ && (is_known ? reply.Says("NOSCRIPT") : reply.ok()))
      world_.Problem("the script {} is {} at {}", sha, is_known ? "unknown" : "not flushed",
                     client_.node());
  }

  World& world_;
  RespClient client_;
  bool is_strict_;
  uint64_t sent_ = 0;
  std::vector<std::string> known_;
  std::vector<std::string> flushed_;
};

/// Sets notify-keyspace-events on random nodes. All nodes must end with the last acknowledged
/// value.
void SetEventClasses(World& world) {
  const std::string option = "notify-keyspace-events";
  const Words choices = {"", "xE", "gxE", "$K"};
  RespClient client(world);
  client.patience_ms = 13'000;  // the cluster may take 10 s to agree on a setting
  while (world.is_open()) {
    world.SleepUpTo(1500);
    static_cast<void>(client.Use({"CONFIG", "SET", option, world.Any(choices)}, "ERR"));
  }
  client.GoTo(*world.Members().front());
  static_cast<void>(client.Insist({"CONFIG", "SET", option, "AKE"}));
  for (Host* const host : world.Members()) {
    if (!host->runs() || world.topology().Find(host->id) == nullptr) continue;
    // A node that is running a slow script applies the value before its next command.
    client.GoTo(*host);
    if (client.Insist({"CONFIG", "GET", option}).At(1).text != "AKE")
      world.Problem("host {} has other key events", host->number);
  }
}

}  // namespace

void UseScripts(World& world) {
  world.Spawn([&world] { ScriptCaller(world).Run(); });
  world.Spawn([&world] { SetEventClasses(world); });
}

}  // namespace cloakroom
