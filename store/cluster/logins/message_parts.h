#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/coding.h"
#include "store/base/time.h"
#include "store/op/op_payload.h"
#include "store/op/session_key.h"
#include "store/sessions/event_observer.h"

namespace cloakroom {

// Encoders for fields that several messages share. A malformed field fails the ByteReader.

inline SessionKey ReadKey(ByteReader& in) {
  const std::string_view bytes = in.Bytes(SessionKey::kBytes);
  const SessionKey key = in.ok() ? SessionKey::FromBytes(bytes) : SessionKey();
  if (key.slot() >= kSlotCount) in.Fail();
  return key;
}

inline SessionHandle ReadHandle(ByteReader& in) {
  const std::string_view bytes = in.Bytes(SessionHandle::kBytes);
  return in.ok() ? SessionHandle::FromBytes(bytes) : SessionHandle();
}

/// A request may begin with this byte, an account and a client.
inline constexpr char kActorPrefix = 0x7f;

inline std::string EncodeActor(const Actor& actor) {
  if (actor.client.empty()) return {};
  std::string out(1, kActorPrefix);
  AppendSized(out, actor.account);
  AppendSized(out, actor.client);
  return out;
}

/// `in` is at the beginning of the request `bytes`.
inline Actor ReadActor(std::string_view bytes, ByteReader& in) {
  if (!bytes.starts_with(kActorPrefix)) return {};
  static_cast<void>(in.Bytes(1));
  return {std::string(in.Sized()), std::string(in.Sized())};
}

inline void AppendHandles(std::string& out, const std::vector<SessionHandle>& handles) {
  AppendVarint(out, handles.size());
  for (const SessionHandle& handle : handles) out += handle.view();
}

inline std::vector<SessionHandle> ReadHandles(ByteReader& in) {
  std::vector<SessionHandle> handles;
  for (uint64_t left = in.Varint(); left > 0 && in.ok(); --left) handles.push_back(ReadHandle(in));
  return handles;
}

}  // namespace cloakroom
