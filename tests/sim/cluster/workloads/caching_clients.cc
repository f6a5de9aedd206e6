#include <fmt/ranges.h>

#include <deque>
#include <map>
#include <optional>
#include <utility>

#include "redis_compat/resp/command_text.h"
#include "redis_compat/resp/reply_reader.h"
#include "tests/sim/cluster/clients.h"
#include "tests/sim/cluster/pressure.h"

namespace cloakroom {
namespace {

constexpr uint64_t kCachedKeys = 12;

std::string CachedKey(uint64_t index) { return fmt::format("cached:{}", index); }

/// A client that caches the values it reads until they are invalidated or it disconnects.
class CachingClient final : private StreamEvents {
 public:
  explicit CachingClient(World& world) : world_(world) {}

  void Run() {
    while (world_.good() && (HasStale() || world_.count("cache writers done") == 0)) {
      world_.SleepUpTo(10);
      if (!awaited_.empty() && world_.now_ms() - sent_ms_ > 7000) Broken();
      if (stream_ == nullptr)
        Connect();
      else if (awaited_.empty())
        ReadMissing();
    }
  }

 private:
  struct Cached {
    std::string value;  // the cached value, or empty if the key does not exist
    int64_t fresh_ms = 0;
  };

  void Connect() {
    const std::vector<Host*> hosts = world_.Members();
    node_ = world_.Any(hosts)->address;
    bool has_ended = false;
    const ConnectingPtr connecting = world_.outside().Connect(
        {node_, world_.Chance(20) ? Host::kAwarePort : Host::kPort}, [&](Result<StreamPtr> made) {
          has_ended = true;
          if (!made) return;
          stream_ = *std::move(made);
          stream_->SetEvents(this);
          stream_->StartReading();
        });
    while (world_.good() && !has_ended) world_.Sleep(1);
    if (stream_ == nullptr) return;
    const Words modes = {"NOLOOP", "OPTIN", "OPTIN", "OPTOUT", "BCAST"};
    mode_ = world_.Any(modes);
    Send({"HELLO", "3"});
    if (world_.Chance(30)) Send({"READONLY"});
    Send({"CLIENT", "TRACKING", "ON", mode_});
    Written();
  }

  /// Queues a command. `keys` lists the keys whose values will be in the reply.
  void Send(const Words& args, Words keys = {}) {
    world_.Trace("cache at {}: {}", node_, fmt::join(args, " "));
    AppendCommand(unsent_, std::vector<std::string_view>(args.begin(), args.end()));
    awaited_.push_back(std::move(keys));
    sent_ms_ = world_.now_ms();
  }

  void ReadMissing() {
    Words missing;
    for (uint64_t i = 0; i < kCachedKeys; ++i)
      if (!cache_.contains(CachedKey(i)) && world_.Chance(50)) missing.push_back(CachedKey(i));
    if (missing.empty()) Send({"PING"});
    while (!missing.empty()) {
      if (mode_ == "OPTIN") Send({"CLIENT", "CACHING", "YES"});
      const std::string key = missing.back();
      if (world_.Chance(30)) {
        Words args = missing;
        args.insert(args.begin(), "MGET");
        Send(args, std::exchange(missing, {}));
        break;
      }
      missing.pop_back();
      if (world_.Chance(20)) {
        Send({"MULTI"});
        Send({"GET", key});
        Send({"EXEC"}, {key});
      } else {
        Send({"GET", key}, {key});
        // Overwrite the key right after the read, so that its invalidation arrives while requests
        // to other shards may still be pending.
        if (mode_ != "NOLOOP" && world_.is_open() && world_.Chance(10))
          Send({"SET", key, std::to_string(world_.random().Next())});
      }
    }
    Written();
  }

  /// Whether a cached value differs from the primary's, which is allowed only for a limited time.
  bool HasStale() {
    // With faults, invalidation can take 12 s, the timeout of an unresponsive cluster link.
    const int64_t grace_ms = world_.weather == World::Weather::kCalm ? 1500 : 14'000;
    bool has_stale = false;
    for (auto& [key, cached] : cache_) {
      Host* const primary = world_.PrimaryOf(key);
      if (primary == nullptr || !primary->serves()) continue;
      const Keyspace& keys = primary->shard().keys();
      const Entry* const entry = keys.Find(0, keys.Ref(key), primary->shard().now());
      if (cached.value == (entry == nullptr ? "" : keys.Plain(*entry).value()))
        cached.fresh_ms = world_.now_ms();
      else
        has_stale = true;
      if (world_.now_ms() - cached.fresh_ms > grace_ms)
        world_.Problem("the cache at {} ({}) has had a stale {} since {}", node_, mode_, key,
                       cached.fresh_ms);
    }
    return has_stale;
  }

  void Take(const std::string& message) {
    const std::vector<std::string_view> values = ScalarsOf(message);
    world_.Trace("cache at {} gets {:.150}", node_, fmt::format("{}", fmt::join(values, " ")));
    if (message.starts_with('>')) {
      world_.Count(values.back().empty() ? "caches dropped" : "invalidations");
      if (values.back().empty()) cache_.clear();
      for (const std::string_view key : values) cache_.erase(std::string(key));
      return;
    }
    if (awaited_.empty()) return world_.Problem("{} has sent more than its replies", node_);
    const Words keys = std::move(awaited_.front());
    awaited_.pop_front();
    if (message.starts_with('-') || message.find("\n-") != std::string::npos) return;
    for (size_t i = 0; i < keys.size(); ++i)
      cache_[keys[i]] = {std::string(values.at(i)), world_.now_ms()};
  }

  [[nodiscard]] std::span<char> ReadSpace() override { return space_; }
  void Received(size_t size_bytes) override {
    for (std::string_view bytes(space_.data(), size_bytes); !bytes.empty();) {
      const ReplyScanner::Step step = scanner_.Next(bytes);
      if (step.status == ReplyScanner::Status::kError)
        return world_.Problem("{} has sent a malformed reply", node_);
      received_ += bytes.substr(0, step.consumed);
      bytes.remove_prefix(step.consumed);
      if (step.status == ReplyScanner::Status::kEnd) Take(std::exchange(received_, {}));
    }
  }
  void Ended() override { Broken(); }
  void Broken() override {
    stream_.reset();
    scanner_ = {};
    unsent_ = received_ = "";
    awaited_.clear();
    cache_.clear();
  }
  void Written() override { stream_->Send(unsent_); }

  World& world_;
  std::string node_;
  std::string mode_;
  StreamPtr stream_;
  ReplyScanner scanner_;
  std::string unsent_;
  std::string received_;
  std::deque<Words> awaited_;
  int64_t sent_ms_ = 0;
  std::map<std::string, Cached> cache_;
  std::array<char, 4096> space_{};
};

void ChangeCachedKeys(World& world) {
  RespClient client(world);
  client.pause_ms = 30;
  while (world.is_open()) {
    const std::string key = CachedKey(world.random().Below(kCachedKeys));
    const std::string value = std::to_string(world.random().Next());
    const std::vector<Words> writes = {
        {"SET", key, value}, {"SET", key, value, "PX", "100"}, {"DEL", key}};
    client.Use(world.Any(writes));
  }
  for (uint64_t i = 0; i < kCachedKeys; ++i) client.Insist({"SET", CachedKey(i), "last"});
  world.Count("cache writers done");
}

}  // namespace

void UseCaches(World& world) {
  world.Spawn([&world] { ChangeCachedKeys(world); });
  if (world.Chance(40)) world.Spawn([&world] { KeepSlotsMoving(world); });
  for (int i = 0; i < 4; ++i) world.Spawn([&world] { CachingClient(world).Run(); });
}

}  // namespace cloakroom
