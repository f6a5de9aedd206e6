#pragma once

namespace cloakroom {

/// Overwrites the 64 KiB of stack below the caller, where earlier calls may have left passwords in
/// short strings. Takes a few microseconds.
void WipeStack();

}  // namespace cloakroom
