// Fuzzes device proofs. No input may crash parsing or verification, or be valid for a key that did
// not sign it. Each input is also parsed as a proof's JSON header and as a stored SessionDevice.

#include <cstdint>
#include <string>

#include "store/base/base64url.h"
#include "store/base/check.h"
#include "store/operations/sessions/device_proof.h"
#include "store/sessions/value/session_device.h"
#include "tests/support/device_key.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using cloakroom::DeviceProof;
  using cloakroom::SessionDevice;
  using cloakroom::ToBase64Url;
  static const std::string other_key = DeviceProof::Parse(cloakroom::SignedProof("c"))->key();
  const std::string input(reinterpret_cast<const char*>(data), size);
  const std::string with_header =
      ToBase64Url(input) + "." + ToBase64Url(R"({"jti":"c"})") + "." + std::string(86, 'Q');
  for (const std::string& text : {input, with_header}) {
    const auto proof = DeviceProof::Parse(text);
    if (!proof) continue;
    CHECK(!proof->challenge().empty() && !proof->IsSignedBy(other_key));
    static_cast<void>(proof->IsSignedBy(proof->key()));
  }
  const std::string stored = SessionDevice::Read(input).Encode();
  CHECK(SessionDevice::Read(stored).Encode() == stored);
  return 0;
}
