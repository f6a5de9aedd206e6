#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/coding.h"
#include "store/base/time.h"
#include "store/op/op_payload.h"
#include "store/op/session_key.h"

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
