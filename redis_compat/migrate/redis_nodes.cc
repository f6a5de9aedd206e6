#include "redis_compat/migrate/redis_nodes.h"

#include <algorithm>
#include <limits>
#include <span>
#include <utility>

#include "store/base/hash.h"
#include "store/base/number.h"

namespace cloakroom {
namespace {

constexpr uint32_t kNoOwner = std::numeric_limits<uint32_t>::max();
constexpr size_t kFirstSlotField = 8;

std::vector<std::string_view> SplitAt(std::string_view text, char mark) {
  std::vector<std::string_view> parts;
  for (size_t end = 0; end != text.npos; text.remove_prefix(std::min(end + 1, text.size()))) {
    end = text.find(mark);
    parts.push_back(text.substr(0, end));
  }
  return parts;
}

/// Parses "5" or "5-9". Fields in brackets describe migrating slots, and name no owner.
Result<void> TakeSlotRange(std::string_view field, uint32_t node, std::vector<uint32_t>& owners) {
  if (field.starts_with('[')) return {};
  const std::vector<std::string_view> ends = SplitAt(field, '-');
  int64_t first = 0;
  int64_t last = 0;
  if (ends.size() > 2 || !ParseInteger(ends.front(), first) || !ParseInteger(ends.back(), last) ||
      first > last || last >= kSlotCount)
    return Fail(Code::kInvalid, "CLUSTER NODES returned the invalid slots '{}'", field);
  std::fill(owners.begin() + first, owners.begin() + last + 1, node);
  return {};
}

/// Parses a line "id host:port@link-port[,hostname,...] flags primary ping pong epoch link slot
/// ...".
Result<void> TakeNodeLine(std::string_view line, std::string_view asked_host, RedisNodes& known) {
  const std::vector<std::string_view> fields = SplitAt(line, ' ');
  if (fields.size() < kFirstSlotField)
    return Fail(Code::kInvalid, "CLUSTER NODES returned the invalid line '{}'",
                line.substr(0, 100));
  const std::vector<std::string_view> flags = SplitAt(fields[2], ',');
  const auto has = [&](std::string_view flag) { return std::ranges::count(flags, flag) > 0; };
  if (has("noaddr") || has("handshake")) return {};
  const std::vector<std::string_view> names = SplitAt(fields[1], ',');
  RedisNodes::Node node;
  node.id = fields[0];
  TRY(node.address, ParseNodeAddress(names[0].substr(0, names[0].find('@')), asked_host));
  if (names.size() > 1) node.hostname = names[1];
  node.is_primary =
      fields.size() > kFirstSlotField || (has("master") && !has("fail") && !has("fail?"));
  for (const std::string_view field : std::span(fields).subspan(kFirstSlotField))
    TRY_VOID(TakeSlotRange(field, static_cast<uint32_t>(known.nodes.size()), known.owners));
  known.nodes.push_back(std::move(node));
  return {};
}

}  // namespace

Result<PeerAddress> ParseNodeAddress(std::string_view text, std::string_view asked_host) {
  const size_t colon = text.rfind(':');
  int64_t port = 0;
  if (colon == text.npos || !ParseInteger(text.substr(colon + 1), port) || port < 0 ||
      port > std::numeric_limits<uint16_t>::max())
    return Fail(Code::kInvalid, "'{}' is not a valid node address", text.substr(0, 100));
  return PeerAddress{std::string(colon == 0 ? asked_host : text.substr(0, colon)),
                     static_cast<uint16_t>(port)};
}

Result<RedisNodes> ParseRedisNodes(std::string_view text, std::string_view asked_host) {
  RedisNodes known;
  known.owners.assign(kSlotCount, kNoOwner);
  for (std::string_view line : SplitAt(text, '\n')) {
    if (line.ends_with('\r')) line.remove_suffix(1);
    if (!line.empty()) TRY_VOID(TakeNodeLine(line, asked_host, known));
  }
  if (const auto open = std::ranges::find(known.owners, kNoOwner); open != known.owners.end())
    return Fail(Code::kUnavailable, "slot {} has no owner", open - known.owners.begin());
  return known;
}

}  // namespace cloakroom
