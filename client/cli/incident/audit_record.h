#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/base/text/ip_range.h"
#include "store/base/time.h"

namespace cloakroom::incident {

/// How the server begins each line. No value can contain it, because quotes are escaped there.
inline constexpr std::string_view kAuditLineStart = R"({"time":")";

/// One line of an audit log.
class AuditRecord {
 public:
  AuditRecord() = default;
  AuditRecord(const AuditRecord&) = delete;
  AuditRecord& operator=(const AuditRecord&) = delete;

  /// Replaces the contents. Returns false unless `json` is an object with a time and an event.
  [[nodiscard]] bool Parse(std::string_view json);

  [[nodiscard]] TimeMs time() const { return time_; }
  [[nodiscard]] const std::string& json() const { return json_; }
  /// The exact bytes of a member that is a string, or else "". Valid until the next Parse.
  [[nodiscard]] std::string_view operator[](std::string_view name) const;
  /// Whether `user` is the session's user, or the one as whom it acts.
  [[nodiscard]] bool Concerns(std::string_view user) const {
    return (*this)["user"] == user || (!user.empty() && (*this)["acting_as"] == user);
  }
  /// One line for people, without a line feed and safe for a terminal.
  [[nodiscard]] std::string Text() const;

 private:
  [[nodiscard]] bool SplitPlainObject();
  [[nodiscard]] bool ParseAnyObject();

  std::string json_;
  std::vector<std::string> decoded_;
  // Names and values, which point into `json_` or `decoded_`.
  std::vector<std::pair<std::string_view, std::string_view>> members_;
  TimeMs time_ = 0;
};

/// Which records to show. Each condition that is given must hold.
struct AuditQuery {
  std::optional<std::string> user{}, ns{}, account{};
  std::optional<IpRange> ip{};        // of the browser, or of the connection
  std::vector<std::string> events{};  // empty: all
  TimeMs since = 0;                   // inclusive
  TimeMs until = kDeadlineMax;        // exclusive

  /// A record that may concern anybody matches each user and namespace: lines were lost, the data
  /// was rolled back, or a command ended all sessions.
  [[nodiscard]] bool Matches(const AuditRecord& record) const;
};

}  // namespace cloakroom::incident
