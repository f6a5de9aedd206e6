// Measures how long one SESSION.*, USER.* or FRIEND.* command can block the event loop. Each
// benchmark builds a worst-case state, changes it in steps, and runs every command after each step.
// The reported time is the CPU time of the longest loop iteration, which the label names. The
// counters give the longest iteration of each command and of the sweep, in milliseconds. The
// argument is the number of sessions, history records or rows. The last benchmarks use worst-case
// input instead of a large state.

#include <benchmark/benchmark.h>
#include <fmt/format.h>

#include <algorithm>
#include <ctime>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/modules/all_modules.h"
#include "store/base/text/glob.h"
#include "tests/support/harness.h"

namespace cloakroom {
namespace {

// The commands that each round times. `ana` is the user with the most data, and {0} is replaced
// with a new id in every round.
constexpr std::string_view kRound[] = {
    "session.list web ana",
    "session.ended web ana",
    "session.create web ana MAX 1000000000 EVICT",
    "session.create web ana MAX 1000 EVICT",
    "session.anon web",
    "session.save web saved{0} IDLE 100 USER ana FIELDS 1 cart 1",
    "session.load web saved{0}",
    "session.put web {0} ana",
    "session.get {0}",
    "session.get {0} DEVICE none FROM 192.0.2.1",
    "session.bind {0}",
    "session.prove web unknown",
    "session.remember {0} 604800",
    "session.resume web unknown",
    "session.forget web unknown",
    "session.set {0} FIELDS 1 cart 1",
    "session.incr {0} cart 1",
    "session.touch {0} IDLE 100",
    "session.list web ana CURRENT {0}",
    "session.rotate {0} TO {0}x MAX 1000 EVICT",
    "session.revoke web ana HANDLE 1 AAAAAAAAAAAAAAAA EXCEPT {0}x",
    "session.check web USERS 1 ana AAAAAAAAAAAAAAAA",
    "session.read web ana AAAAAAAAAAAAAAAA",
    "session.update web ana HANDLE AAAAAAAAAAAAAAAA FIELDS 1 role guest",
    "session.destroy {0}x",
    "session.explain {0}x replaced",
    "session.secret web {0}",
    "session.database web",
    "session.why {0}x",
    "session.scan web",
    "session.scan web LABEL nobody",
    "session.revokematch web IP 198.51.100.0/24",
    "session.policy web SET grace-ms 0",
    "session.create small ana",
    "session.scan small",
    "session.stats small",
    "session.revoke small ana ALL",
    "session.block small ana",
    "session.blocked small",
    "session.unblock small ana",
    "session.revokeall small",
    "session.stats web",
    "session.stats",
    "session.namespaces",
    "session.help",
    "info sessions",
    "user.create web {0} FIELDS 1 email {0}@example.com",
    "user.get web {0}",
    "user.find web email {0}@example.com",
    "user.id web email {0}@example.com",
    "user.set web {0} FIELDS 1 email {0}@example.org",
    "user.repair web {0}",
    "user.count web",
    "user.scan web",
    "user.scan web MATCH email *nobody*",
    "user.scan small",
    "user.delete web {0}",
    "friend.add web ana {0}",
    "friend.check web ana {0}",
    "friend.list web ana",
    "friend.count web ana",
    "friend.repair web ana {0}",
    "friend.remove web ana {0}",
    "friend.scan web",
    "friend.scan small",
    "friend.clear web ana",
};

double CpuMs() {
  timespec now{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return static_cast<double>(now.tv_sec) * 1e3 + static_cast<double>(now.tv_nsec) / 1e6;
}

/// A shard that times each event-loop iteration, and sweeps only on request.
class TimedShard {
 public:
  explicit TimedShard(int64_t size) : size_(size) { Run("session.policy web SET history 7d"); }

  [[nodiscard]] int64_t size() const { return size_; }
  void UseResp3() { h_.UseProtocol(3); }
  void AllowRetries(bool allowed) { may_retry_ = allowed; }

  /// Runs and times a command. Unless AllowRetries is on, it must finish in one loop iteration.
  void Run(std::string_view line) {
    std::vector<std::string_view> args;
    for (size_t at = 0; at < line.size(); at += args.back().size() + 1)
      args.push_back(line.substr(at, line.find(' ', at) - at));
    for (std::string reply; reply.empty();) {
      const double began_ms = CpuMs();
      reply = h_.RunAs(h_.client(), args);
      Note(args[0], began_ms);
      if (reply.empty()) h_.clock.Advance(1);
      if (reply.empty() && !may_retry_) error_ = fmt::format("{} waits ({})", line, step_);
      if (reply.starts_with("-ERR")) error_ = fmt::format("{:.80}: {}", line, reply);
    }
    h_.client().wait.End();
  }

  void RunInSync(std::string_view step, std::string_view line) {
    step_ = step;
    Run(line);
  }

  /// Runs `pattern` `count` times, `per_ms` times per millisecond. {0} is a counter, and {1}
  /// alternates between two lifetimes.
  void Fill(std::string_view pattern, int64_t count, int64_t per_ms = 1000) {
    step_ = "filling";
    for (int64_t i = 0; i < count; ++i) {
      Run(fmt::format(fmt::runtime(pattern), i, i % 2 == 0 ? 3600 : 10800));
      if (i % per_ms == 0) h_.clock.Advance(1);
    }
  }

  /// Runs and times every command in kRound.
  void Round(std::string_view step) {
    step_ = step;
    const std::string id = fmt::format("{{ana}}{:022}", ++rounds_);
    for (const std::string_view pattern : kRound) Run(fmt::format(fmt::runtime(pattern), id));
  }
  void RoundAfter(std::string_view command) {
    step_ = command;
    Run(command);
    Round(command);
  }
  void RoundAfterTwoHours() {
    h_.clock.Advance(120 * kMinuteMs);
    Round("expired");
  }
  /// Times the commands while the shard owns the first half of the slots, then the second half, and
  /// finally all slots again.
  void RoundsWithMovedSlots() {
    for (uint32_t slot = 0; slot < kAllSlotCount; ++slot)
      own_[slot] = slot % kSlotCount < kSlotCount / 2;
    h_.shard.keys().SetOwnSlots(&own_, &held_);
    AllowRetries(true);
    Round("slots moved");
    own_.flip();
    Round("slots moved");
    h_.shard.keys().SetOwnSlots(nullptr, nullptr);
    AllowRetries(false);
  }

  void Sweep() {
    // The work limit of one sweep call. The real server checks its time budget far more often.
    constexpr size_t kUnits = 128;
    h_.shard.BeginIteration();
    for (bool done = false; !done;) {
      const double began_ms = CpuMs();
      done = h_.shard.Sweep(kUnits);
      Note("sweep", began_ms);
    }
    Round("swept");
  }

  /// Fails if a command was malformed, or if the command table has one that was not run.
  void Report(benchmark::State& state) {
    for (const auto& command : h_.registry.commands())
      if (const std::string_view group = command->spec->group;
          (group == "session" || group == "user" || group == "friend") &&
          !longest_.contains(command->spec->name))
        error_ = fmt::format("kRound lacks {}", command->spec->name);
    for (const auto& [name, ms] : longest_) state.counters[name] = ms;
    state.SetIterationTime(worst_ms_ / 1e3);
    state.SetLabel(worst_);
    if (size_ >= 5'000'000 && worst_ms_ > 20)
      error_ = fmt::format("{} took {:.1f} ms, more than 20", worst_, worst_ms_);
    if (!error_.empty()) state.SkipWithError(error_.c_str());
  }

 private:
  void Note(std::string_view name, double began_ms) {
    const double ms = CpuMs() - began_ms;
    double& longest = longest_[std::string(name)];
    longest = std::max(longest, ms);
    if (ms <= worst_ms_) return;
    worst_ms_ = ms;
    worst_ = fmt::format("{} ({})", name, step_);
  }

  const int64_t size_;
  SlotSet own_;
  SlotSet held_;
  Harness h_{RegisterAllModules};
  bool may_retry_ = false;
  int rounds_ = 0;
  std::string_view step_;
  std::map<std::string, double, std::less<>> longest_;
  double worst_ms_ = 0;
  std::string worst_;
  std::string error_;
};

void OneUserRevoked(TimedShard& shard) {
  shard.Fill("session.create web ana", shard.size());
  shard.Round("live");
  shard.RoundsWithMovedSlots();
  shard.AllowRetries(true);
  shard.Run("session.update web ana ALL FIELDS 1 role guest");
  shard.AllowRetries(false);
  shard.Run("session.put web 0123456789012345678901 ana");
  shard.RoundAfter("session.revoke web ana ALL EXCEPT 0123456789012345678901");
  shard.RoundAfter("session.policy web SET history 14d");
  shard.RoundAfter("user.delete web ana");
  shard.Sweep();
  shard.RoundAfterTwoHours();  // all tombstones expire within two hours
}

void OneUserExpired(TimedShard& shard) {
  shard.Fill("session.create web ana IDLE {1}", shard.size());
  shard.RoundAfterTwoHours();
  shard.RoundAfter("session.policy web SET preset aal3");
  shard.Run("session.policy web SET preset none");
  shard.Fill("session.create web ana IDLE 86400", 2000);
  shard.RoundAfterTwoHours();
  shard.RoundAfter("session.create web ana MAX 5 EVICT");
  shard.RoundAfter("user.delete web ana");
}

void DistinctDeadlines(TimedShard& shard) {
  shard.Fill("session.create web ana IDLE 7200", shard.size(), 1);
  shard.RoundAfterTwoHours();
  shard.RoundAfter("session.revoke web ana ALL");
  shard.RoundAfter("session.revokeall web");
}

void ManyUsers(TimedShard& shard) {
  shard.Fill("session.create web user{0}", shard.size());
  shard.Fill("session.create app{0} ana", shard.size() / 500);
  shard.Round("live");
  shard.RoundsWithMovedSlots();
  shard.RoundAfterTwoHours();
  shard.RoundAfter("session.policy default SET history 1d tombstone 10");
  shard.Sweep();  // each expired session leaves a history record
  shard.RoundAfter("session.policy default SET history 0");
  shard.RoundAfter("session.policy web SET history 1d");
  shard.RoundAfter("session.policy web SET history 0");
  shard.Sweep();
}

void AnonymousSessions(TimedShard& shard) {
  shard.Fill("session.anon web IDLE {1}", shard.size());
  shard.Run("session.anon small");
  // A command may need several attempts to search the anonymous sessions.
  shard.AllowRetries(true);
  shard.RoundAfter("session.policy small SET max-sessions 1");
  shard.RoundAfter("session.policy web SET max-sessions 10");
  shard.Sweep();
  shard.RoundsWithMovedSlots();
  shard.RoundAfter("session.revokeall web");
  // A command may need several attempts to skip the revoked anonymous sessions.
  shard.AllowRetries(true);
  shard.Fill("session.anon web", 20);
  shard.RoundAfterTwoHours();
  shard.Sweep();
}

void UsersAndFriends(TimedShard& shard) {
  shard.Fill("user.create web user{0} FIELDS 1 email {0}@example.com", shard.size());
  shard.Fill("friend.add web ana user{0}", shard.size());
  shard.Round("live");
  shard.Fill("friend.clear web ana", shard.size() / 1000);
  shard.Sweep();
}

std::string Repeated(std::string_view text, size_t count) {
  std::string all;
  while (count-- > 0) all += text;
  return all;
}

/// Times the costliest user searches on fields of maximum length whose Unicode folding is slowest.
void HardNames(TimedShard& shard) {
  shard.Round("empty");
  shard.AllowRetries(true);
  const auto names = [](size_t bytes) {
    return std::map<std::string_view, std::string>{
        {"letters", Repeated("a", bytes)},
        {"accents", "a" + Repeated("\u0344", bytes / 4) + Repeated("\u0316", bytes / 4 - 1)},
        {"ligatures", Repeated("\ufdfa", bytes / 3)}};  // U+FDFA folds to 18 characters
  };
  for (const auto& [kind, name] : names(65'000)) {
    for (int64_t i = 0; i <= shard.size() / 100'000; ++i)
      shard.RunInSync(kind, fmt::format("user.create {} {} FIELDS 1 name {}", kind, i, name));
    for (const std::string& pattern :
         {std::string("*ana*"), "*" + Repeated("a", 1021) + "b*", "*" + Repeated("?", 1021) + "b*"})
      for (const size_t clauses : {1U, 8U})
        shard.RunInSync(kind, fmt::format("user.scan {} COUNT 10000{} NOCASE", kind,
                                          Repeated(" MATCH name " + pattern, clauses)));
  }
  for (const auto& [kind, name] : names(1020)) {
    shard.RunInSync(kind,
                    fmt::format("user.create {0} u FIELDS 2 email {1} username {1}", kind, name));
    shard.RunInSync(kind,
                    fmt::format("user.set {0} u FIELDS 2 email x{1} username x{1}", kind, name));
    shard.RunInSync(kind, fmt::format("user.find {} email X{}", kind, name));
  }
}

void ManyFields(TimedShard& shard) {
  constexpr int kFields = 16'000;  // each field takes 4 bytes
  std::string fields = fmt::format("FIELDS {}", kFields);
  for (int i = 0; i < kFields; ++i) fields += fmt::format(" {:c}{:02x} v", '0' + i / 256, i % 256);
  for (const std::string_view command :
       {"session.put web 0123456789012345678901 ana", "session.set 0123456789012345678901",
        "user.create web ana", "user.set web ana"})
    shard.RunInSync("writing", fmt::format("{} {}", command, fields));
  shard.Round("live");
}

/// Times the longest glob patterns of each kind against keys, set members and a channel of 256 KiB.
void HardPatterns(TimedShard& shard) {
  shard.Round("empty");
  const std::string name = Repeated("a", Glob::kBytesMax);
  for (const std::string_view command : {"set {} v", "sadd s {}"})
    shard.RunInSync("filling", fmt::format(fmt::runtime(command), name));
  const std::map<std::string_view, std::string> patterns = {
      {"letters", "*" + name.substr(Glob::kBytesMax / 2) + "b*"},
      {"stars", Repeated("*a", Glob::kBytesMax / 2 - 1) + "*b"},
      {"set", "*[" + Repeated("zyxwvb", Glob::kBytesMax / 6 - 1) + "]*"},
      {"wildcards", "*" + Repeated("a?", Glob::kWildcardPartMax / 2 - 1) + "b*"}};
  shard.UseResp3();  // RESP3 allows a subscriber to publish
  for (const auto& [kind, pattern] : patterns)
    for (const std::string_view command :
         {"keys {0}", "scan 0 MATCH {0}", "sscan s 0 MATCH {0}", "config get {0}", "psubscribe {0}",
          "publish {1} hello", "punsubscribe {0}", "acl setuser app reset +get ~{0}",
          "acl dryrun app get {1}"})
      shard.RunInSync(kind, fmt::format(fmt::runtime(command), pattern, name));
}

template <void (*kScenario)(TimedShard&)>
void BM_Stall(benchmark::State& state) {
  for (auto _ : state) {
    TimedShard shard(state.range(0));
    kScenario(shard);
    shard.Report(state);
  }
}

void Sizes(benchmark::internal::Benchmark* bench) {
  bench->Arg(1024)->Arg(500'000)->Arg(5'000'000)->Iterations(1);
  bench->UseManualTime()->Unit(benchmark::kMillisecond);
}
BENCHMARK(BM_Stall<OneUserRevoked>)->Apply(Sizes);
BENCHMARK(BM_Stall<OneUserExpired>)->Apply(Sizes);
BENCHMARK(BM_Stall<DistinctDeadlines>)->Apply(Sizes);
BENCHMARK(BM_Stall<ManyUsers>)->Apply(Sizes);
BENCHMARK(BM_Stall<AnonymousSessions>)->Apply(Sizes);
BENCHMARK(BM_Stall<UsersAndFriends>)->Apply(Sizes);
BENCHMARK(BM_Stall<HardNames>)->Apply(Sizes);
BENCHMARK(BM_Stall<ManyFields>)->Apply(Sizes);
BENCHMARK(BM_Stall<HardPatterns>)->Apply(Sizes);

}  // namespace
}  // namespace cloakroom
