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

Result<std::optional<TypedTime>> TimeOption(std::string_view name,
                                            const std::optional<std::string>& text) {
  if (!text) return std::nullopt;
  const Result<TypedTime> time = ParseTypedTime(*text);
  if (!time) return Fail(Code::kInvalid, "{} '{}' {}", name, *text, time.error().message);
  return *time;
}

}  // namespace

Result<SessionFilter> SessionFilter::Parse(const Options& options) {
  SessionFilter filter;
  if (options.ip && !IpRange::Parse(*options.ip))
    return Fail(Code::kInvalid, "--ip '{}' is not an address or a range, such as 192.0.2.0/24",
                *options.ip);
  filter.ip_ = options.ip.value_or("");
  TRY_VOID(filter.ParsePeriod(options));
  if (options.agent && options.agent->empty())
    return Fail(Code::kInvalid, "--agent is empty; '*' matches every agent");
  if (options.agent) filter.agent_ = AgentGlob(*options.agent);
  TRY_VOID(filter.ParseMeta(options));
  return filter;
}

Result<void> SessionFilter::ParsePeriod(const Options& options) {
  TRY(before_, TimeOption("--before", options.before));
  TRY(since_, TimeOption("--since", options.since));
  // An age and a date can be compared only on the server's clock.
  if (before_ && since_ && before_->is_age == since_->is_age &&
      since_->At(kDeadlineMax) >= before_->At(kDeadlineMax))
    return Fail(Code::kInvalid, "--since must be earlier than --before");
  return {};
}

Result<void> SessionFilter::ParseMeta(const Options& options) {
  // An empty value is how a session says that it has stopped acting as somebody.
  if (options.acting_as == "") return Fail(Code::kInvalid, "--acting-as is empty");
  if (options.acting_as) meta_.emplace_back("acting_as", *options.acting_as);
  for (const std::string& pair : options.meta) {
    const size_t equals = pair.find('=');
    if (equals == 0 || equals == pair.npos)
      return Fail(Code::kInvalid, "--meta '{}' must be NAME=VALUE", pair);
    const std::string name = pair.substr(0, equals);
    for (const auto& earlier : meta_)
      if (earlier.first == name)
        return Fail(Code::kInvalid, "--meta names {} twice, but a session has one value", name);
    meta_.emplace_back(name, pair.substr(equals + 1));
  }
  return {};
}

std::vector<std::string> SessionFilter::ServerArgs(TimeMs now) const {
  std::vector<std::string> args;
  if (!ip_.empty()) args.insert(args.end(), {"IP", ip_});
  if (before_) args.insert(args.end(), {"BEFORE", std::to_string(before_->At(now))});
  if (since_) args.insert(args.end(), {"SINCE", std::to_string(since_->At(now))});
  if (!agent_.empty()) args.insert(args.end(), {"AGENT", agent_});
  if (!meta_.empty()) args.insert(args.end(), {"META", std::to_string(meta_.size())});
  for (const auto& [name, value] : meta_) args.insert(args.end(), {name, value});
  return args;
}

std::string SessionFilter::Describe(TimeMs now) const {
  std::vector<std::string> parts;
  if (!ip_.empty()) parts.push_back("address " + ip_);
  if (since_) parts.push_back("login since " + DescribeDate(since_->At(now)));
  if (before_) parts.push_back("login before " + DescribeDate(before_->At(now)));
  if (!agent_.empty()) parts.push_back("agent " + agent_);
  for (const auto& [name, value] : meta_) parts.push_back(fmt::format("{}={}", name, value));
  return parts.empty() ? "" : " with " + JoinText(parts, " and ");
}

}  // namespace cloakroom::incident
