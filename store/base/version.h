#pragma once

#include <string_view>

namespace cloakroom {

/// The version of this build.
inline constexpr std::string_view kCloakroomVersion = "0.4.0";

/// The commit from which the programs were built, or "unknown". The build writes its definition.
extern const std::string_view kCloakroomCommit;

}  // namespace cloakroom
