#include "redis_compat/resp/reply_reader.h"

#include "redis_compat/resp/reply_scanner.h"
#include "store/base/number.h"

namespace cloakroom {
namespace {

constexpr int kDepthMax = 1000;

/// Parses and removes the first RESP element of `bytes`. Returns false if it is malformed.
bool TakeElement(std::string_view& bytes, int depth, ReplyTree& out) {
  const ReplyToken token = TakeReplyToken(bytes);
  if (!token.ok() || depth > kDepthMax) return false;
  out = {.kind = token.kind, .text = std::string(token.text)};
  if (out.kind == ReplyKind::kBoolean) out.text = token.text == "t" ? "true" : "false";
  if (out.kind == ReplyKind::kVerbatim) out.text.erase(0, std::string_view("txt:").size());
  for (int64_t i = 0; out.is_aggregate() && i < token.number; ++i)
    if (!TakeElement(bytes, depth + 1, out.elements.emplace_back())) return false;
  return out.kind != ReplyKind::kAttributes || TakeElement(bytes, depth + 1, out);
}

}  // namespace

ReplyToken TakeReplyToken(std::string_view& input) {
  using enum ReplyKind;
  size_t end = input.find('\n');
  if (end == input.npos) return {kIncomplete};
  if (end < 2 || input[end - 1] != '\r') return {kMalformed};
  ReplyToken token{input[0] == '!' ? kError : ReplyKind{input[0]}, input.substr(1, end - 2)};
  const bool is_bulk = token.kind == kString || token.kind == kVerbatim || input[0] == '!';
  if (is_bulk || IsAggregate(token.kind)) {
    int64_t size = 0;
    if (!ParseInteger(token.text, size) || size < -1 || size > INT64_MAX / 2) return {kMalformed};
    if (size == -1) {
      token = {kNil, {}, -1};
    } else if (is_bulk) {
      token.text = input.substr(end + 1, static_cast<size_t>(size));
      end += static_cast<size_t>(size) + 2;
      if (end >= input.size()) return {kIncomplete};
      if (input[end - 1] != '\r' || input[end] != '\n') return {kMalformed};
    } else {
      token = {token.kind, {}, token.kind == kMap || token.kind == kAttributes ? 2 * size : size};
    }
  } else if (token.kind == kInteger) {
    if (!ParseInteger(token.text, token.number)) return {kMalformed};
  } else if (token.kind != kStatus && std::string_view("-_,(#").find(input[0]) == input.npos) {
    return {kMalformed};
  }
  input.remove_prefix(end + 1);
  return token;
}

std::vector<std::string_view> ScalarsOf(std::string_view reply) {
  std::vector<std::string_view> texts;
  for (ReplyToken token; (token = TakeReplyToken(reply)).ok();)
    if (!IsAggregate(token.kind)) texts.push_back(token.text);
  return texts;
}

std::string_view ScalarAfter(std::string_view reply, std::string_view name) {
  for (ReplyToken token; (token = TakeReplyToken(reply)).ok();)
    if (token.text == name) return FirstToken(reply).text;
  return {};
}

std::vector<std::string_view> EncodedElements(std::string_view reply) {
  std::vector<std::string_view> elements;
  const ReplyToken header = TakeReplyToken(reply);
  while (IsAggregate(header.kind) && std::ssize(elements) < header.number) {
    const ReplyScanner::Step step = ReplyScanner().Next(reply);
    if (step.status != ReplyScanner::Status::kEnd) break;
    elements.push_back(reply.substr(0, step.consumed));
    reply.remove_prefix(step.consumed);
  }
  return elements;
}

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

std::string_view InfoField(std::string_view info, std::string_view name) {
  const size_t at = info.find(fmt::format("\n{}:", name));
  if (at == info.npos) return {};
  info.remove_prefix(at + name.size() + 2);
  return info.substr(0, info.find_first_of("\r\n"));
}

}  // namespace cloakroom
