#include "client/cli/console/requests.h"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/str_split.h>
#include <arpa/inet.h>

#include <algorithm>

#include "store/base/result.h"

namespace cloakroom::console {
namespace {

/// Returns an empty list if an argument is not valid base64.
Words WordsOf(const std::string& text) {
  Words words;
  for (const auto word : absl::StrSplit(text, '.'))
    if (!absl::Base64Unescape(word, &words.emplace_back())) return {};
  return words;
}

/// None of these commands shows a token.
bool IsReadOfPages(const Words& words) {
  constexpr std::string_view kNames[] = {
      "FRIEND.LIST",        "INFO",         "SESSION.ENDED", "SESSION.LIST",
      "SESSION.NAMESPACES", "SESSION.SCAN", "SESSION.STATS", "USER.COUNT",
      "USER.FIND",          "USER.GET",     "USER.ID",       "USER.SCAN"};
  if (words[0] == "SESSION.POLICY") return words.size() == 2;
  if (words[0] == "CLUSTER" && words.size() == 3) return words[1] == "KEYSLOT";
  if (words[0] == "CLUSTER")
    return words.size() == 2 && (words[1] == "STATUS" || words[1] == "SHARDS");
  return std::ranges::count(kNames, words[0]) > 0;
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
  // The proxy has written the last address, and the client all others.
  return HostOf(chain.substr(chain.find_last_of(", ") + 1, kAddressBytesMax));
}

std::optional<Account> AccountOf(const HttpRequest& request) {
  constexpr std::string_view kScheme = "Account ";
  const std::string_view field = request.Field("authorization");
  if (!field.starts_with(kScheme)) return std::nullopt;
  const Words words = WordsOf(std::string(field.substr(kScheme.size())));
  if (words.size() != 2) return std::nullopt;
  return Account{words[0], words[1]};
}

bool IsWrite(const Words& words) {
  constexpr std::string_view kNames[] = {"FRIEND.CLEAR", "SESSION.REVOKE", "USER.DELETE",
                                         "USER.SET"};
  return std::ranges::count(kNames, words[0]) > 0;
}

Result<Commands> CommandsOf(const HttpRequest& request) {
  Commands commands;
  for (const auto text : absl::StrSplit(request.body.empty() ? request.query : request.body, ',')) {
    const Words& words = commands.emplace_back(WordsOf(std::string(text)));
    if (words.empty() || !(IsWrite(words) ? request.path == "/api/any" : IsReadOfPages(words)))
      return Fail(Code::kInvalid, "Command {} is not allowed through the console.",
                  commands.size());
  }
  return commands;
}

}  // namespace cloakroom::console
