#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "client/cli/console/nodes.h"
#include "client/cli/incident/login_summary.h"

namespace cloakroom::console {

/// Computes summaries of logins for the pages. A summary takes thousands of short commands, which
/// would be too slow from a browser. It advances only while a page asks for it.
class Summaries {
 public:
  struct Request {
    std::string key;  // the same in all steps of one summary, and different for each login
    std::string ns;
    TimeMs now = 0;
    TimeMs since = 0;
  };
  /// Receives an error reply, the progress in thousandths, or the complete report. For errors, see
  /// Replies.
  using Done = std::function<void(const Result<ReplyTree>&)>;

  Summaries(Clock& clock, Nodes& nodes) : clock_(clock), nodes_(nodes) {}

  /// Begins or continues a summary for a fraction of a second. After an error it can be continued.
  void Advance(const Account& account, const Request& request, Done done);
  /// Drops the summaries that no page has asked for lately.
  void Expire();

 private:
  struct Paused {
    std::unique_ptr<incident::LoginSummary> summary;
    int64_t since_us = 0;
  };
  struct Step;

  void Take(const std::shared_ptr<Step>& step, const Replies& replies);
  void Pause(Step& step, const Result<ReplyTree>& outcome);

  Clock& clock_;
  Nodes& nodes_;
  std::map<std::string, Paused> paused_;
};

}  // namespace cloakroom::console
