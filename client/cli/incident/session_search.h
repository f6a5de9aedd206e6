#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "client/cli/format/meter.h"
#include "client/cli/incident/retrier.h"
#include "client/cli/incident/session_filter.h"

namespace cloakroom::incident {

/// The server's unix time, if the account may read it.
[[nodiscard]] std::optional<TimeMs> ServerTime(Retrier& server);

/// The sessions of a namespace that meet some conditions. Memory does not grow with their number.
/// All functions fail as Retrier::Ask does.
class SessionSearch {
 public:
  struct Revocation {
    uint64_t ended = 0;
    uint64_t newer = 0;  // matches that are live, because they began during the revocation
  };

  /// Without a `user`, it covers all users and the anonymous sessions. An age in `filter` counts
  /// from the server's present time.
  SessionSearch(Retrier& server, Meter& meter, std::string ns, std::optional<std::string> user,
                const SessionFilter& filter);

  /// Names `count` matches: "2 sessions of ana in shop with address 192.0.2.1".
  [[nodiscard]] std::string Describe(uint64_t count) const;

  /// Passes a table or a JSON array of the matches to `print`, piece by piece.
  [[nodiscard]] Result<void> List(bool json, FunctionRef<Result<void>(const std::string&)> print);
  [[nodiscard]] Result<uint64_t> Count();
  /// Ends every match that exists now, and verifies that.
  ///   errors  kUnavailable  matches are left after several passes
  [[nodiscard]] Result<Revocation> Revoke(const std::string& reason);

 private:
  [[nodiscard]] Conversation::ArgList Command(const char* name, const char* count) const;
  /// Passes each page of matches to `take`, and returns their number.
  [[nodiscard]] Result<uint64_t> Scan(const char* stage,
                                      FunctionRef<Result<void>(std::vector<ReplyTree>&)> take);
  /// Runs one pass, and adds to `ended` even if it fails.
  [[nodiscard]] Result<void> EndMatches(const std::string& reason, uint64_t& ended);
  [[nodiscard]] Result<void> EndAndVerify(const std::string& reason, Revocation& revocation);

  Retrier& server_;
  Meter& meter_;
  const std::string ns_;
  const std::optional<std::string> user_;
  Conversation::ArgList conditions_;
  std::string conditions_text_;
};

}  // namespace cloakroom::incident
