#include "store/sessions/value/field_names.h"

#include "store/base/check.h"
#include "store/base/coding.h"

namespace cloakroom {
namespace {

/// Reads a varint from a stored session. The server encoded it, so it needs no validation.
uint64_t ReadVarint(const char*& at) {
  uint64_t value = 0;
  at = GetVarint(at, at + kVarintBytesMax, &value);
  DCHECK(at != nullptr);
  return value;
}

}  // namespace

void FieldNames::Append(std::string& out, std::string_view name) {
  const auto id = name.size() > kNameBytesMax ? std::nullopt : names_.Use(name);
  AppendVarint(out, id ? uint64_t{*id} * 2 : name.size() * 2 + 1);
  if (!id) out.append(name);
}

std::string_view FieldNames::Read(const char*& at) const {
  const uint64_t head = ReadVarint(at);
  if ((head & 1) == 0) return names_.At(static_cast<uint32_t>(head / 2));
  const std::string_view name(at, head / 2);
  at += name.size();
  return name;
}

void FieldNames::Skip(const char*& at) {
  const uint64_t head = ReadVarint(at);
  if ((head & 1) != 0) at += head / 2;
}

void FieldNames::Release(const char* at) {
  const uint64_t head = ReadVarint(at);
  if ((head & 1) == 0) names_.Release(static_cast<uint32_t>(head / 2));
}

uint32_t FieldNames::UseAgent(std::string_view stored) {
  if (stored.size() < kAgentBytesMin || stored.size() > kAgentBytesMax) return 0;
  const std::optional<uint32_t> id = agents_.Use(stored);
  return id ? *id + 1 : 0;
}

}  // namespace cloakroom
