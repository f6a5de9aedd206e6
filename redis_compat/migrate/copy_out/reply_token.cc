#include "redis_compat/migrate/copy_out/reply_token.h"

#include "redis_compat/resp/limits.h"
#include "store/base/number.h"

namespace cloakroom {
namespace {

constexpr int64_t kTextBytesMax = int64_t{1} << 20;  // no reply that the copier asks for is longer

}  // namespace

Result<ReplyToken> ReadReplyToken(std::string_view input) {
  const size_t end = input.find("\r\n");
  if (end == std::string_view::npos) {
    if (input.size() > kLineBytesMax)
      return Fail(Code::kInvalid, "a line of more than {} bytes is no reply", kLineBytesMax);
    return ReplyToken{};
  }
  ReplyToken token;
  token.size_bytes = end + 2;
  token.kind = end == 0 ? '\0' : input[0];
  token.text = input.substr(0, end);
  if (!token.text.empty()) token.text.remove_prefix(1);
  if (token.kind == '+' || token.kind == '-') return token;
  const bool known = token.kind == ':' || token.kind == '$' || token.kind == '*';
  if (!known || !ParseInteger(token.text, token.number))
    return Fail(Code::kInvalid, "no reply begins with '{}'", input.substr(0, end).substr(0, 40));
  token.text = {};
  if (token.kind != '$' || token.number < 0) return token;
  if (token.number > kTextBytesMax)
    return Fail(Code::kInvalid, "a reply of {} bytes was not asked for", token.number);
  const auto size = static_cast<size_t>(token.number);
  if (input.size() < token.size_bytes + size + 2) return ReplyToken{};
  token.text = input.substr(token.size_bytes, size);
  token.size_bytes += size + 2;
  return token;
}

}  // namespace cloakroom
