#include "store/sessions/value/session_device.h"

#include <cstdint>

#include "store/base/check.h"
#include "store/base/coding.h"

namespace cloakroom {

SessionDevice SessionDevice::Read(std::string_view bytes) {
  SessionDevice device;
  ByteReader in(bytes);
  for (auto left = in.Int<uint8_t>(); left > 0 && device.addresses.size() < kAddressesMax; --left) {
    const Address address{in.Sized(), static_cast<TimeMs>(in.Varint() % kDeadlineMax)};
    if (in.ok()) device.addresses.push_back(address);
  }
  device.is_bound = in.Int<uint8_t>() != 0;
  Binding binding{.id_hash = in.Bytes(kSecretBytes), .nonce = in.Bytes(kSecretBytes)};
  for (Cookie& cookie : binding.cookies) cookie = {in.Bytes(kSecretBytes), in.Int<TimeMs>()};
  binding.key = in.Bytes(in.left());
  if (in.ok() && device.is_bound) device.binding = binding;
  return device;
}

std::string SessionDevice::Encode() const {
  DCHECK(addresses.size() <= kAddressesMax && (is_bound || !binding));
  std::string out(1, static_cast<char>(addresses.size()));
  for (const Address& address : addresses) {
    AppendSized(out, address.binary);
    AppendVarint(out, static_cast<uint64_t>(address.used));
  }
  if (is_bound) out += '\1';
  if (!binding) return out;
  out.append(binding->id_hash).append(binding->nonce);
  for (const Cookie& cookie : binding->cookies) {
    out += cookie.hash;
    AppendInt(out, cookie.until);
  }
  return out.append(binding->key);
}

}  // namespace cloakroom
