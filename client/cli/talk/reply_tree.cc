#include "client/cli/talk/reply_tree.h"

#include "store/base/number.h"

namespace cloakroom {
namespace {

constexpr int kDepthMax = 1000;

/// Reads the element at the beginning of `bytes`, and removes it there. False: it is malformed.
bool TakeElement(std::string_view& bytes, int depth, ReplyTree& out) {
  using enum ReplyTree::Kind;
  const size_t end = bytes.find("\r\n", 1);
  if (end == bytes.npos || depth > kDepthMax) return false;
  const char type = bytes[0];
  const std::string_view line = bytes.substr(1, end - 1);
  bytes.remove_prefix(end + 2);
  int64_t number = 0;
  const bool is_number = ParseInteger(line, number);
  out = {.kind = type == '!' ? kError : type == '|' ? kMap : ReplyTree::Kind{type}};
  if (std::string_view("_+-:,(#").find(type) != line.npos) {
    out.text = out.kind != kBoolean ? line : line == "t" ? "true" : "false";
    return is_number || out.kind != kInteger;
  }
  if (!is_number || number < -1 || number > std::ssize(bytes)) return false;
  if (number == -1) {
    out.kind = kNil;
    return true;
  }
  const auto size = static_cast<size_t>(number);
  if (out.is_aggregate()) {
    for (size_t i = 0; i < (out.kind == kMap ? 2 * size : size); ++i)
      if (!TakeElement(bytes, depth + 1, out.elements.emplace_back())) return false;
    return type != '|' || TakeElement(bytes, depth + 1, out);
  }
  if (bytes.substr(size, 2) != "\r\n") return false;
  out.text = bytes.substr(0, size);
  bytes.remove_prefix(size + 2);
  if (out.kind == kVerbatim) out.text.erase(0, std::string_view("txt:").size());
  return out.kind == kString || out.kind == kVerbatim || out.kind == kError;
}

}  // namespace

int64_t ReplyTree::Number() const {
  int64_t number = 0;
  return ParseInteger(text, number) ? number : 0;
}

const ReplyTree& ReplyTree::operator[](std::string_view name) const {
  static const ReplyTree kMissing;
  for (size_t i = 0; i + 1 < elements.size(); i += 2)
    if (elements[i].text == name) return elements[i + 1];
  return kMissing;
}

Result<ReplyTree> ParseReplyTree(std::string_view bytes) {
  ReplyTree reply;
  if (TakeElement(bytes, 0, reply) && bytes.empty()) return reply;
  return Fail(Code::kUnavailable, "the reply is malformed, or nested more than {} deep", kDepthMax);
}

}  // namespace cloakroom
