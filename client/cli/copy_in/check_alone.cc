#include "client/cli/copy_in/check_alone.h"

#include <fmt/format.h>

#include "client/cli/connection/retry.h"
#include "client/cli/copy_in/check.h"
#include "client/cli/copy_in/limit_check.h"
#include "client/cli/copy_in/target.h"

namespace cloakroom::copy_in {
namespace {

constexpr TimeMs kBetweenAttemptsMs = 250;
constexpr TimeMs kOffsetPollMs = 10;
constexpr TimeMs kLagMsMax = 10'000;  // the longest wait for a replica before each look

/// The checks that copy nothing: of the target's limits, and of a target that REPLICAOF, an import
/// or an earlier copy has filled.
class CheckAlone {
 public:
  explicit CheckAlone(const Options& options)
      : options_(options),
        source_(options.source),
        reader_(source_, options.allow_evictions, wait_),
        target_(options.target, options.read_view) {}

  [[nodiscard]] Result<void> Run() {
    TRY(CheckReport report, Persist<CheckReport>([this] { return Attempt(); }));
    if (const Result<std::string> verdict = report.Verdict(); !verdict)
      return Fail(Code::kInvalid, "{}{}{}", verdict.error().message,
                  reader_.load().written() == true && !follows_
                      ? "\nThe source still gets writes, which this target does not replicate."
                      : "",
                  limits_.ExplainFailure(/*while_copying=*/false));
    TRY(std::string obstacle, limits_.AfterCopy(nullptr));
    if (report.obstacle.empty()) report.obstacle = std::move(obstacle);
    TRY(const std::string verdict, report.Verdict());
    if (!report.obstacle.empty()) return Fail(Code::kNoAuth, "{}", verdict);
    options_.display.print(verdict);
    return {};
  }

  [[nodiscard]] Result<void> RunSizeCheck() {
    TRY(const std::string line, Persist<std::string>([this] { return limits_.Alone(); }));
    options_.display.print(line);
    return {};
  }

 private:
  [[nodiscard]] TimeMs Now() { return clock_.MonotonicUs() / 1000; }

  /// Connects to both sides, and repeats `work` after transient errors.
  template <typename T>
  [[nodiscard]] Result<T> Persist(FunctionRef<Result<T>()> work) {
    TRY_VOID(target_.Greet(/*writes=*/false));
    TRY(const std::optional<TimeMs> target_ms, target_.peer().Time());
    TRY_VOID(source_.Greet(target_ms));
    Result<T> outcome;
    const auto attempt = [&]() -> Result<void> {
      const Result<void> found = Discover();
      outcome = found ? work() : tl::unexpected(found.error());
      if (!outcome) return tl::unexpected(outcome.error());
      return {};
    };
    const auto pause = [this](const Error& error) {
      options_.display.show(std::nullopt, "waiting: " + error.message);
      source_.Close();
      target_.Close();
      return wait_(kBetweenAttemptsMs);
    };
    // A check that gives up reports its last error as it is.
    static_cast<void>(Retry(clock_, options_.patience_ms, attempt, pause));
    return outcome;
  }

  [[nodiscard]] Result<void> Discover() {
    TRY_VOID(target_.Reconnect());
    TRY_VOID(target_.DiscoverNodes());
    return source_.Discover();
  }

  [[nodiscard]] Result<CheckReport> Attempt() {
    const auto catch_up = [this](uint32_t, const std::vector<std::string>&) {
      return AwaitReplica();
    };
    return CheckCopy(reader_, target_.peer(), options_, wait_, catch_up, [this](uint64_t keys) {
      if (Now() - shown_ms_ < options_.display.show_each_ms) return;
      shown_ms_ = Now();
      options_.display.show(std::nullopt, fmt::format("checking: {} keys", keys));
    });
  }

  /// If the target replicates the source, waits until it has the source's writes so far.
  [[nodiscard]] Result<void> AwaitReplica() {
    TRY(const std::string wanted, source_.PeerAt(source_.primaries().front()).Info("replication"));
    for (const TimeMs began_ms = Now();;) {
      TRY(const std::string info, target_.peer().Info("replication"));
      follows_ = InfoField(info, "master_link_status") == "up";
      if (!follows_ || Now() - began_ms > kLagMsMax ||
          InfoNumber(info, "slave_repl_offset") >= InfoNumber(wanted, "master_repl_offset"))
        return {};
      TRY_VOID(wait_(kOffsetPollMs));
    }
  }

  const Options& options_;
  const Wait wait_ = [](TimeMs span_ms) {
    if (span_ms > 0) UvClock::Sleep(span_ms);
    return Result<void>();
  };
  UvClock clock_;
  Source source_;
  SourceReader reader_;
  Target target_;
  LimitCheck limits_{reader_, target_, options_};
  bool follows_ = false;  // whether the target is a replica with a working link
  TimeMs shown_ms_ = 0;
};

}  // namespace

Result<void> RunCheckAlone(const Options& options) { return CheckAlone(options).Run(); }
Result<void> RunSizeCheck(const Options& options) { return CheckAlone(options).RunSizeCheck(); }

}  // namespace cloakroom::copy_in
