#include "client/cli/incident/session_filter.h"

#include <absl/strings/str_replace.h>
#include <fmt/format.h>

#include "client/cli/format/time_text.h"
#include "store/base/format.h"
#include "store/base/text/ip_range.h"

namespace cloakroom::incident {
namespace {

/// Converts a user agent pattern to a glob. Only * and ? are wildcards, because the user agents of
/// apps contain brackets.
std::string AgentGlob(const std::string& pattern) {
  const std::string glob = absl::StrReplaceAll(pattern, {{"\\", "\\\\"}, {"[", "\\["}});
  return pattern.find_first_of("*?") == pattern.npos ? '*' + glob + '*' : glob;
}

}  // namespace

Result<SessionFilter> SessionFilter::Parse(const Options& options) {
  SessionFilter filter;
  if (options.ip && !IpRange::Parse(*options.ip))
    return Fail(Code::kInvalid, "--ip '{}' is not an address or a range, such as 192.0.2.0/24",
                *options.ip);
  filter.ip_ = options.ip.value_or("");
  if (options.before) {
    const Result<TypedTime> time = ParseTypedTime(*options.before);
    if (!time)
      return Fail(Code::kInvalid, "--before '{}' {}", *options.before, time.error().message);
    filter.before_ = *time;
  }
  if (options.agent && options.agent->empty())
    return Fail(Code::kInvalid, "--agent is empty; '*' matches every agent");
  if (options.agent) filter.agent_ = AgentGlob(*options.agent);
  for (const std::string& pair : options.meta) {
    const size_t equals = pair.find('=');
    if (equals == 0 || equals == pair.npos)
      return Fail(Code::kInvalid, "--meta '{}' must be NAME=VALUE", pair);
    const std::string name = pair.substr(0, equals);
    for (const auto& earlier : filter.meta_)
      if (earlier.first == name)
        return Fail(Code::kInvalid, "--meta names {} twice, but a session has one value", name);
    filter.meta_.emplace_back(name, pair.substr(equals + 1));
  }
  return filter;
}

std::vector<std::string> SessionFilter::ServerArgs(TimeMs now) const {
  std::vector<std::string> args;
  if (!ip_.empty()) args.insert(args.end(), {"IP", ip_});
  if (before_) args.insert(args.end(), {"BEFORE", std::to_string(before_->At(now))});
  if (!agent_.empty()) args.insert(args.end(), {"AGENT", agent_});
  if (!meta_.empty()) args.insert(args.end(), {"META", std::to_string(meta_.size())});
  for (const auto& [name, value] : meta_) args.insert(args.end(), {name, value});
  return args;
}

std::string SessionFilter::Describe(TimeMs now) const {
  std::vector<std::string> parts;
  if (!ip_.empty()) parts.push_back("address " + ip_);
  if (before_) parts.push_back("login before " + DescribeDate(before_->At(now)));
  if (!agent_.empty()) parts.push_back("agent " + agent_);
  for (const auto& [name, value] : meta_) parts.push_back(fmt::format("{}={}", name, value));
  return parts.empty() ? "" : " with " + JoinText(parts, " and ");
}

}  // namespace cloakroom::incident
