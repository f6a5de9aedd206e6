#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "redis_compat/command/context.h"
#include "redis_compat/command/reply.h"
#include "redis_compat/dispatch/services.h"
#include "store/base/text/device_name.h"
#include "store/base/text/ip_range.h"
#include "store/operations/sessions/policy.h"
#include "store/operations/sessions/session_rules.h"
#include "store/operations/sessions/token.h"
#include "store/sessions/value/session_device.h"
#include "store/sessions/value/session_value.h"

namespace cloakroom {

/// Writes a session's metadata as a map.
inline void WriteMeta(const SessionView& session, const FieldNames& names, Reply& reply) {
  reply.Map(CountClientMeta(session, names));
  ForEachClientMeta(session, names,
                    [&](const SessionItem& item) { reply.Pair(item.name, item.value); });
}

/// Writes the name and the value of each existing field for which `is_wanted(name)`. The header at
/// `header` has announced all stored fields, and is corrected. Counting first would read a large
/// session twice.
template <typename IsWanted>
void WriteFields(const SessionView& session, const FieldNames& names, size_t header, Reply& reply,
                 IsWanted is_wanted) {
  size_t omitted = 0;
  ForEachField(session, names, [&](const SessionItem& item) {
    if (!item.deleted && is_wanted(item.name))
      reply.Pair(item.name, item.value);
    else
      ++omitted;
  });
  if (omitted > 0) reply.UncountPairs(header, omitted);
}

inline void WriteFields(const SessionView& session, const FieldNames& names, size_t header,
                        Reply& reply) {
  WriteFields(session, names, header, reply, [](std::string_view /*name*/) { return true; });
}

/// Writes `head` and the requested meta and field pairs as one string, which clients in scripting
/// languages split much faster than they parse an array. Each item is preceded by a separator byte
/// that occurs in no item. If there is no such byte, writes an array instead.
inline void WriteJoined(StringSpan head, const SessionView& session, const FieldNames& names,
                        bool meta, bool fields, Reply& reply) {
  constexpr size_t kUsualJoinedBytes = 2048;
  constexpr size_t kUsualItems = 64;
  const auto for_each = [&](auto visit) {
    for (const std::string_view text : head) visit(text);
    const auto pair = [&visit](const SessionItem& item) {
      if (item.deleted) return;
      visit(item.name);
      visit(item.value);
    };
    if (meta) ForEachClientMeta(session, names, pair);
    if (fields) ForEachField(session, names, pair);
  };
  fmt::basic_memory_buffer<char, kUsualJoinedBytes> buffer;
  fmt::basic_memory_buffer<size_t, kUsualItems> separators;
  for_each([&](std::string_view text) {
    separators.push_back(buffer.size());
    buffer.push_back('\xff');  // a placeholder, which is never the separator
    buffer.append(text);
  });
  const std::string_view joined(buffer.data(), buffer.size());
  for (int byte = 0; byte < 0xff; ++byte) {
    if (joined.find(static_cast<char>(byte)) != std::string_view::npos) continue;
    for (const size_t at : separators) buffer[at] = static_cast<char>(byte);
    reply.Bulk(joined);
    return;
  }
  reply.Array(separators.size());
  for_each([&reply](std::string_view text) { reply.Bulk(text); });
}

/// What the option WITHTTL adds to a reply, in milliseconds.
struct TimeLeft {
  TimeMs ttl = 0;    // until the session ends
  TimeMs quiet = 0;  // until a use would extend it
};

[[nodiscard]] inline TimeLeft TimeLeftOf(const CommandContext& ctx, const OpenedSession& opened) {
  const SessionSpace& space = ctx.keys.sessions();
  const SessionView& session = opened.found.view;
  const SessionPolicy& policy = space.PolicyOf(&space.NamespaceOf(session));
  return {opened.deadline - ctx.now,
          std::max<TimeMs>(UntilSlide(session, opened.seen, policy, ctx.now), 0)};
}

/// Writes the map entry "handle".
inline void WriteHandle(const SessionHandle& handle, Reply& reply) {
  char text[kHandleChars];
  PutHandleText(text, handle);
  reply.Pair("handle", {text, kHandleChars});
}

/// How many map entries WriteDevice writes.
[[nodiscard]] inline size_t DeviceEntries(const SessionDevice& device) {
  return (device.is_listed() ? 2 : 0) + (device.reused_at != 0 ? 1 : 0);
}

/// Writes the map entries "bound" and "addresses" if the device has either, and "reused".
inline void WriteDevice(const CommandContext& ctx, const SessionDevice& device, TimeMs created,
                        Reply& reply) {
  if (device.reused_at != 0) reply.NamedInteger("reused", ctx.ToWall(created + device.reused_at));
  if (!device.is_listed()) return;
  reply.NamedInteger("bound", device.is_bound ? 1 : 0);
  reply.Bulk("addresses");
  reply.Map(device.addresses.size());
  for (const SessionDevice::Address& address : device.addresses) {
    reply.Bulk(BinaryAddressText(address.binary));
    reply.Integer(ctx.ToWall(created + address.used));
  }
}

/// Writes a session of a list. The token is never shown.
inline void WriteListed(const CommandContext& ctx, const SessionView& session,
                        const SessionHandle& handle, TimeMs deadline, const FieldNames& names,
                        bool with_user, bool current, Reply& reply) {
  const SessionDevice device = SessionDevice::Read(DeviceBytes(session, names));
  const TimeMs remembered = device.remembered ? session.created + device.remembered->until : 0;
  const bool is_remembered = remembered > ctx.now;
  // A preset that came later changes the stored timeouts only at the session's next use.
  const SessionSpace& space = ctx.keys.sessions();
  TimeMs idle_ms = deadline - session.last_seen();
  TimeMs abs_ms = std::max(session.abs(), remembered) - session.abs_start;
  if (CutToPreset(space.PolicyOf(&space.NamespaceOf(session)), session.anonymous(), idle_ms,
                  abs_ms))
    deadline = std::min(session.last_seen() + idle_ms, session.abs_start + abs_ms);
  reply.Map((with_user ? 10 : 9) + DeviceEntries(device) + (is_remembered ? 1 : 0));
  if (with_user) reply.Pair("user", session.user);
  WriteHandle(handle, reply);
  reply.NamedInteger("created", ctx.ToWall(session.created));
  reply.NamedInteger("seen", ctx.ToWall(session.last_seen()));
  reply.NamedInteger("auth_at", ctx.ToWall(session.auth_at));
  reply.NamedInteger("deadline", ctx.ToWall(deadline));
  reply.NamedInteger("abs", ctx.ToWall(session.abs_start + abs_ms));
  reply.Bulk("meta");
  // kReconnectMeta does not describe the device.
  reply.Map(CountClientMeta(session, names) - (FindMeta(session, names, kReconnectMeta) ? 1 : 0));
  std::string_view name = kUnknownDevice;
  ForEachClientMeta(session, names, [&](const SessionItem& item) {
    if (item.name != kReconnectMeta) reply.Pair(item.name, item.value);
    if (item.name == kAgentMeta) name = ctx.services.device_names().Of(item.value);
  });
  reply.NamedInteger("current", current ? 1 : 0);
  WriteDevice(ctx, device, session.created, reply);
  if (is_remembered) {
    reply.Bulk("remembered");
    reply.Integer(ctx.ToWall(remembered));
  }
  reply.Pair("name", name);
}

}  // namespace cloakroom
