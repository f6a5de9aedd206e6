#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "store/base/function_ref.h"
#include "store/base/result.h"
#include "store/operations/sessions/session.h"

namespace cloakroom {

/// Binds sessions to a key in the browser. PROTOCOL.md has the protocol and its threat
/// model. The browser names its binding by a DeviceId.

inline constexpr TimeMs kDeviceCookieMsDefault = 10 * kMinuteMs;

struct BindingOffer {
  std::string id;
  std::string challenge;
};
/// Lets the browser of a new login register a key. The offer is stored as a tombstone, so a session
/// that is never bound does not grow.
///   returns  nullopt if the session is anonymous or bound, or its login is no longer new
///   errors   kNoSession
[[nodiscard]] Result<std::optional<BindingOffer>> OfferBinding(const SessionSpace& space,
                                                               const PresentedToken& token,
                                                               TimeMs now, Random& random,
                                                               WriteBatch& batch);

struct ProofRequest {
  std::string_view id;
  std::optional<std::string_view> proof;
  TimeMs cookie_ms = kDeviceCookieMsDefault;
  /// Called before a signature is verified. Its error is the operation's.
  FunctionRef<Result<void>()> may_verify;
};
/// At most one text is set. Neither: the id names neither a binding nor an open offer.
struct ProofResult {
  std::string cookie{};          // the proof was accepted
  std::string challenge{};       // the browser must sign this first
  bool is_registration = false;  // the proof has bound the session
};
/// Registers the key of an offer, or refreshes the device cookie of a binding.
///   found   a session from FindByDeviceId that is_device()
///   errors  kVerbatim  BADPROOF, QUOTA
[[nodiscard]] Result<ProofResult> ProveDevice(const SessionSpace& space, const FoundSession& found,
                                              const ProofRequest& request, TimeMs now,
                                              Random& random, WriteBatch& batch);

/// Whether a request with this device cookie, which may be empty, may use the session.
[[nodiscard]] bool AdmitsDevice(const SessionSpace& space, const SessionSpace::Found& found,
                                std::string_view cookie, TimeMs now);

}  // namespace cloakroom
