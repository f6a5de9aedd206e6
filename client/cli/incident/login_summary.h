#pragma once

#include <absl/container/flat_hash_set.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "client/cli/incident/ranking.h"
#include "redis_compat/resp/reply_reader.h"
#include "store/base/time.h"

namespace cloakroom::incident {

/// Sums up when and from where the live sessions of a namespace logged in, in bounded memory. The
/// caller sends each NextCommand and passes its reply to Take, until the summary is complete.
class LoginSummary {
 public:
  /// The charts end at `now`, and the rankings count the logins from `since` on. Both are unix
  /// times on the server's clock.
  LoginSummary(std::string ns, TimeMs now, TimeMs since);

  [[nodiscard]] std::vector<std::string> NextCommand() const;
  /// `took_us` is how long the reply took to arrive.
  ///   errors  kVerbatim  the reply is not a page
  [[nodiscard]] Result<void> Take(const ReplyTree& reply, int64_t took_us);

  /// The progress, which is 1 when the summary is complete.
  [[nodiscard]] double share() const { return share_; }
  [[nodiscard]] uint64_t scanned() const { return scanned_; }
  /// The result as a map. README.md lists its keys.
  [[nodiscard]] ReplyTree Report() const;

 private:
  struct Login {
    std::string_view handle, user;
    TimeMs time = 0;
    std::string_view address{}, agent{};
  };
  /// Counts logins in equal steps of time.
  struct Chart {
    Chart(TimeMs now, TimeMs step, size_t steps);
    void Add(TimeMs time);
    [[nodiscard]] ReplyTree Report() const;

    TimeMs start;
    TimeMs step_ms;
    std::vector<uint64_t> logins;
  };

  [[nodiscard]] static Login LoginOf(const ReplyTree& session);
  void ChooseCount(int64_t listed, int64_t took_us);
  void Add(const Login& login);
  /// Whether `hash` occurs for the first time among the users of `slot`.
  [[nodiscard]] bool IsFirst(uint64_t slot, uint64_t hash);

  const std::string ns_;
  const TimeMs since_;
  std::string cursor_ = "0";
  int64_t count_ = 1;
  int64_t pages_ = 0;
  int64_t round_trip_us_ = INT64_MAX;
  double share_ = 0;
  uint64_t scanned_ = 0;
  uint64_t ranked_ = 0;
  Chart hour_;
  Chart day_;
  Ranking addresses_;
  Ranking agents_;
  // A scan lists the users slot by slot, so only the current slots need to be remembered.
  absl::flat_hash_set<uint64_t> seen_;
  bool has_forgotten_ = false;  // one slot did not fit into `seen_`
};

}  // namespace cloakroom::incident
