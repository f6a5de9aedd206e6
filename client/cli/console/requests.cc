#include "client/cli/console/requests.h"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/str_split.h>
#include <arpa/inet.h>

#include <algorithm>

#include "store/base/number.h"
#include "store/base/result.h"

namespace cloakroom::console {
namespace {

/// Decodes dot-separated base64 arguments. Returns an empty list if any of them is invalid.
ArgList ArgsOf(const std::string& text) {
  ArgList args;
  for (const auto part : absl::StrSplit(text, '.'))
    if (!absl::Base64Unescape(part, &args.emplace_back())) return {};
  return args;
}

/// Whether `args` is a read command that the console's pages may send. None of these commands
/// reveals a token, once the gateway has removed the arguments from the slow log.
bool IsReadOfPages(const ArgList& args) {
  constexpr std::string_view kNames[] = {
      "ACCESS.LIST",  "FRIEND.LIST",        "INFO",         "SESSION.BLOCKED", "SESSION.ENDED",
      "SESSION.LIST", "SESSION.NAMESPACES", "SESSION.SCAN", "SESSION.STATS",   "TIME",
      "USER.COUNT",   "USER.FIND",          "USER.GET",     "USER.ID",         "USER.SCAN"};
  if (args[0] == "SESSION.POLICY") return args.size() == 2;
  if (args[0] == "SLOWLOG") return args.size() == 2 && args[1] == "GET";
  if (args[0] == "CLUSTER" && args.size() == 3) return args[1] == "KEYSLOT";
  if (args[0] == "CLUSTER") return args.size() == 2 && (args[1] == "STATUS" || args[1] == "SHARDS");
  return std::ranges::count(kNames, args[0]) > 0;
}

}  // namespace

std::string HostOf(std::string_view authority) {
  if (authority.starts_with('['))
    authority = authority.substr(1, authority.find(']') - 1);
  else if (std::ranges::count(authority, ':') == 1)
    authority = authority.substr(0, authority.find(':'));
  return absl::AsciiStrToLower(std::string(authority));
}

bool IsLoopback(const std::string& host) {
  in_addr address{};
  if (inet_pton(AF_INET, host.c_str(), &address) == 1) return host.starts_with("127.");
  return host == "localhost" || host == "::1";
}

bool HasOwnHost(const HttpRequest& request, const Reach& reach) {
  if (request.Field("host").find_first_of(",@/") != std::string_view::npos) return false;
  const std::string host = HostOf(request.Field("host"));
  return IsLoopback(host) || std::ranges::count(reach.hosts, host) > 0;
}

bool IsCrossSite(const HttpRequest& request) {
  const std::string_view site = request.Field("sec-fetch-site");
  if (!site.empty()) return site != "same-origin";
  const std::string_view origin = request.Field("origin");
  const std::string host(request.Field("host"));
  return !origin.empty() && origin != "http://" + host && origin != "https://" + host;
}

std::string ClientAddress(const HttpRequest& request, const Reach& reach) {
  constexpr size_t kAddressBytesMax = 64;
  const std::string_view chain = request.Field("x-forwarded-for");
  if (!reach.behind_proxy || chain.empty()) return HostOf(request.peer);
  // Trust only the last X-Forwarded-For address, which the proxy added. The client controls the
  // others.
  return HostOf(chain.substr(chain.find_last_of(", ") + 1, kAddressBytesMax));
}

std::optional<Account> AccountOf(const HttpRequest& request) {
  constexpr std::string_view kScheme = "Account ";
  const std::string_view field = request.Field("authorization");
  if (!field.starts_with(kScheme)) return std::nullopt;
  const ArgList args = ArgsOf(std::string(field.substr(kScheme.size())));
  if (args.size() != 2) return std::nullopt;
  return Account{args[0], args[1]};
}

bool IsWrite(const ArgList& args) {
  constexpr std::string_view kNames[] = {
      "FRIEND.CLEAR",    "SESSION.BLOCK", "SESSION.REVOKE", "SESSION.REVOKEMATCH",
      "SESSION.UNBLOCK", "USER.DELETE",   "USER.SET"};
  if (args[0] == "SESSION.POLICY") return args.size() > 2;
  return std::ranges::count(kNames, args[0]) > 0;
}

Result<Commands> CommandsOf(const HttpRequest& request) {
  Commands commands;
  for (const auto text : absl::StrSplit(request.body.empty() ? request.query : request.body, ',')) {
    const ArgList& args = commands.emplace_back(ArgsOf(std::string(text)));
    if (args.empty() || !(IsWrite(args) ? request.path == "/api/any" : IsReadOfPages(args)))
      return Fail(Code::kInvalid, "Command {} is not allowed through the console.",
                  commands.size());
  }
  return commands;
}

std::optional<Summaries::Request> SummaryRequestOf(const HttpRequest& request) {
  const ArgList args = ArgsOf(std::string(request.body));
  if (args.size() != 4) return std::nullopt;
  Summaries::Request parsed{std::string(request.Field("authorization")) + ' ' + args[0], args[1]};
  const auto is_time = [](const std::string& text, TimeMs& time) {
    return ParseInteger(text, time) && time >= 0 && time <= kDeadlineMax;
  };
  if (!is_time(args[2], parsed.now) || !is_time(args[3], parsed.since)) return std::nullopt;
  return parsed;
}

}  // namespace cloakroom::console
