#include "redis_compat/cluster/script_message.h"

#include "store/base/coding.h"

namespace cloakroom {
namespace {

constexpr uint64_t kWantsAllBit = 1;
constexpr uint64_t kIsCutBit = 2;
constexpr uint64_t kHasMoreBit = 4;

}  // namespace

std::string EncodeScriptMessage(const ScriptMessage& message) {
  const ScriptPage& page = message.page;
  const uint64_t flags = (message.wants_all ? kWantsAllBit : 0) | (page.is_cut ? kIsCutBit : 0) |
                         (page.has_more ? kHasMoreBit : 0);
  std::string out;
  for (const uint64_t field :
       {message.run, message.flushed, message.number, message.search, message.list_run, page.next,
        page.offset, flags, uint64_t{page.pieces.size()}})
    AppendVarint(out, field);
  for (const ScriptPage::Piece& piece : page.pieces) {
    AppendVarint(out, piece.kept ? 1 : 0);
    AppendSized(out, piece.bytes);
  }
  return out;
}

Result<ScriptMessage> DecodeScriptMessage(std::string_view bytes) {
  ByteReader in(bytes);
  ScriptMessage message;
  ScriptPage& page = message.page;
  for (uint64_t* const field : {&message.run, &message.flushed, &message.number, &message.search,
                                &message.list_run, &page.next, &page.offset})
    *field = in.Varint();
  const uint64_t flags = in.Varint();
  message.wants_all = (flags & kWantsAllBit) != 0;
  page.is_cut = (flags & kIsCutBit) != 0;
  page.has_more = (flags & kHasMoreBit) != 0;
  for (uint64_t left = in.Varint(); left > 0 && in.ok(); --left) {
    const bool kept = in.Varint() != 0;
    page.pieces.push_back({in.Sized(), kept});
  }
  if (!in.ok()) return Fail(Code::kDamaged, "a malformed message about scripts");
  return message;
}

}  // namespace cloakroom
