#include "store/restore/restore_message.h"

#include "store/base/coding.h"
#include "store/op/op_payload.h"

namespace cloakroom {
namespace {

constexpr uint8_t kRestoreFormat = 1;

auto MalformedRestoreMessage() {
  return Fail(Code::kInvalid,
              "malformed restore message: use the cloakroom-cli of the server's version");
}

}  // namespace

std::string Encode(const RestoreRequest& request) {
  std::string out;
  AppendInt(out, kRestoreFormat);
  AppendInt(out, static_cast<uint8_t>(request.operation));
  AppendInt(out, request.run);
  AppendVarint(out, request.step);
  AppendInt(out, request.wall_offset_ms);
  AppendSized(out, request.body);
  for (const auto& [name, value] : request.settings) {
    AppendSized(out, name);
    AppendSized(out, value);
  }
  return out;
}

Result<RestoreRequest> DecodeRestoreRequest(std::string_view bytes) {
  ByteReader in(bytes);
  if (in.Int<uint8_t>() != kRestoreFormat) return MalformedRestoreMessage();
  RestoreRequest request{static_cast<RestoreRequest::Operation>(in.Int<uint8_t>()),
                         in.Int<uint64_t>(), in.Varint(), in.Int<TimeMs>(), in.Sized()};
  while (in.ok() && in.left() > 0) {
    const std::string name(in.Sized());
    request.settings[name] = in.Sized();
  }
  if (!in.ok() || request.operation > RestoreRequest::Operation::kContents ||
      request.wall_offset_ms > kDeadlineMax || request.wall_offset_ms < -kDeadlineMax)
    return MalformedRestoreMessage();
  return request;
}

std::string Encode(const RestoreStatus& status) {
  std::string out;
  status.mark.AppendTo(out);
  AppendTimes(
      out, {status.wall, status.databases, status.is_empty ? 1 : 0, status.is_rebalancing ? 1 : 0});
  AppendSized(out, status.warning);
  if (status.slots.none()) return out;
  for (uint32_t slot = 0; slot < kAllSlotCount; ++slot) {
    if (!status.slots[slot]) continue;
    AppendVarint(out, slot);
    while (slot < kAllSlotCount && status.slots[slot]) ++slot;
    AppendVarint(out, slot);
  }
  return out;
}

Result<RestoreStatus> DecodeRestoreStatus(std::string_view bytes) {
  ByteReader in(bytes);
  RestoreStatus status{.mark = RestoreMark::Read(in),
                       .wall = ReadTime(in),
                       .databases = ReadU32(in),
                       .is_empty = in.Varint() != 0,
                       .is_rebalancing = in.Varint() != 0,
                       .warning = std::string(in.Sized())};
  while (in.ok() && in.left() > 0) {
    uint64_t slot = in.Varint();
    const uint64_t end = in.Varint();
    if (end > kAllSlotCount) return MalformedRestoreMessage();
    for (; slot < end; ++slot) status.slots.set(slot);
  }
  if (!in.ok()) return MalformedRestoreMessage();
  return status;
}

std::string Encode(const RestoreContents& contents) {
  std::string out;
  AppendSized(out, contents.cursor);
  AppendVarint(out, contents.obstacles.size());
  for (const std::string& obstacle : contents.obstacles) AppendSized(out, obstacle);
  for (const auto& [key, deadline] : contents.blocks) {
    AppendSized(out, key);
    AppendInt(out, deadline);
  }
  return out;
}

Result<RestoreContents> DecodeRestoreContents(std::string_view bytes) {
  ByteReader in(bytes);
  RestoreContents contents{.cursor = std::string(in.Sized())};
  for (uint64_t left = in.Varint(); left > 0 && in.ok(); --left)
    contents.obstacles.emplace_back(in.Sized());
  while (in.ok() && in.left() > 0) {
    const std::string key(in.Sized());
    contents.blocks[key] = in.Int<TimeMs>();
  }
  if (!in.ok()) return MalformedRestoreMessage();
  return contents;
}

}  // namespace cloakroom
