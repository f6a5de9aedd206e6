#include "redis_compat/command/cluster/cluster_names.h"

#include <charconv>
#include <system_error>

#include "store/base/format.h"

namespace cloakroom {
namespace {

constexpr size_t kOwnDigits = 16;  // the number of hex digits in 64 bits

}  // namespace

std::string NodeIdText(NodeId id) {
  std::string text;
  AppendFormat(text, "{:016x}", id);
  text.resize(kNodeIdDigits, '0');
  return text;
}

std::optional<NodeId> ParseNodeId(std::string_view text) {
  if (text.size() != kOwnDigits && text.size() != kNodeIdDigits) return std::nullopt;
  if (text.substr(kOwnDigits).find_first_not_of('0') != std::string_view::npos) return std::nullopt;
  NodeId id = kNoNode;
  const char* const end = text.data() + kOwnDigits;
  const auto [stop, error] = std::from_chars(text.data(), end, id, 16);
  if (error != std::errc{} || stop != end || id == kNoNode) return std::nullopt;
  return id;
}

}  // namespace cloakroom
