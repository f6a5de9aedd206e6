#include "client/cli/cluster/largest_keys.h"

#include <absl/strings/escaping.h>

#include <algorithm>
#include <functional>
#include <map>
#include <utility>

#include "client/cli/connection/calls.h"

namespace cloakroom {
namespace {

constexpr size_t kKeysScannedMax = 1'000'000;
constexpr size_t kGroupsShown = 3;
constexpr size_t kNameCharsShown = 80;

struct KeyPage {
  std::string cursor;
  std::vector<std::string> keys;
};

Result<KeyPage> ScanKeys(Link& link, const std::string& cursor) {
  TRY(ReplyPtr reply, link.Call(std::vector<std::string>{"SCAN", cursor, "COUNT", "1000"}));
  if (reply->type != REDIS_REPLY_ARRAY || reply->elements != 2) {
    TRY_VOID(TextOf(std::move(reply)));
    return Fail(Code::kUnavailable, "unexpected reply");
  }
  KeyPage page{std::string(TextIn(*reply->element[0])), {}};
  for (const redisReply* const key : PartsOf(*reply->element[1]))
    page.keys.emplace_back(TextIn(*key));
  return page;
}

std::string GroupOf(const std::string& key, bool is_large) {
  if (is_large) return key.substr(0, kNameCharsShown);
  const size_t colon = key.find(':', 1);
  return key.substr(0, colon < kNameCharsShown ? colon + 1 : 0) + "*";
}

}  // namespace

Result<std::vector<KeyGroup>> FindLargestKeys(Link& link, const std::vector<std::string>& databases,
                                              int64_t bytes_min) {
  std::map<std::string, int64_t> bytes_of;
  size_t scanned = 0;
  for (const std::string& db : databases) {
    TRY_VOID(AskNode(link, {"SELECT", db}));
    KeyPage page{"0", {}};
    do {
      TRY(page, ScanKeys(link, page.cursor));
      for (const std::string& key : page.keys)
        TRY_VOID(link.Send(std::vector<std::string>{"MEMORY", "USAGE", key}));
      for (const std::string& key : page.keys) {
        TRY(const ReplyPtr usage, link.Next());
        if (usage->type == REDIS_REPLY_INTEGER)
          bytes_of[GroupOf(key, usage->integer >= bytes_min)] += usage->integer;
      }
      scanned += page.keys.size();
    } while (page.cursor != "0" && scanned < kKeysScannedMax);
  }
  std::vector<KeyGroup> groups;
  groups.reserve(bytes_of.size());
  for (const auto& [name, bytes] : bytes_of) groups.push_back({absl::CHexEscape(name), bytes});
  std::ranges::sort(groups, std::greater(), &KeyGroup::bytes);
  groups.resize(std::min(groups.size(), kGroupsShown));
  return groups;
}

}  // namespace cloakroom
