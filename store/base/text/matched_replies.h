#pragma once

#include <string_view>

namespace cloakroom {

// Parts of server replies that cloakroom-cli recognizes. These replies have no error code of their
// own, and the tool also talks to the last release, so the texts are protocol and must never
// change.

inline constexpr std::string_view kClusterDisabled = "This instance has cluster support disabled";
inline constexpr std::string_view kNodeRemoved = "This node was removed";
inline constexpr std::string_view kNodeWarningPrefix = "On ";
inline constexpr std::string_view kNoConsistentCut = "No consistent cut was possible";
inline constexpr std::string_view kSequenceExhausted = "the sequence ends";

}  // namespace cloakroom
