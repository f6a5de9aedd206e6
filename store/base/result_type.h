#pragma once

#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <tl/expected.hpp>
#include <utility>

// The client library exports this header, so it defines no macros. result.h adds them.

namespace cloakroom {

/// The kinds of failure. redis_compat/command/error_reply.cc turns them into error replies.
enum class Code : uint8_t {
  kInvalid,          // an argument is not of its form: ERR
  kOutOfRange,       // an argument is outside its interval: ERR
  kWrongType,        // the key holds another kind of value: WRONGTYPE
  kNoMemory,         // the write does not fit maxmemory: OOM
  kUnavailable,      // not built in, or not possible in this state: ERR
  kNoSession,        // no such live session: NOSESSION
  kVersionConflict,  // the session has changed meanwhile; the message is its current version
  kSessionLimit,     // the user's cap is reached; the message is the cap
  kRevoked,          // the password was checked before the user was logged out everywhere
  kUserMismatch,     // the session belongs to another user
  kTooBig,           // more than the policy's max-bytes, with which the message begins
  kNoAuth,           // authentication required: NOAUTH
  kWrongPass,        // WRONGPASS
  kNoProto,          // unsupported protocol version: NOPROTO
  kExecAbort,        // EXECABORT
  kNotFound,         // no such file or directory: ERR
  kNoSpace,          // the disk is full: ERR
  kIo,               // the disk has failed to read or write: ERR
  kSyncFailed,       // a sync failed, so what was written since the last one may be lost: ERR
  kDamaged,          // the stored bytes are not those that were written: ERR
  kRefused,          // the log on disk takes no more, as the message explains: MISCONF
  kImagesFail,       // writes are refused until an image succeeds: MISCONF
  kSaving,           // an image or a backup is under way, and only one can be: ERR
  kLoading,          // the state is still being loaded: LOADING
  kTooLong,          // the string would be longer than allowed: ERR
  kBusy,             // a script is running: BUSY
  kPrimaryLost,      // this replica has lost its primary, and may not answer without it: MASTERDOWN
  kVerbatim,         // the message is the whole error line, with its error word
  kBlocked,          // the user is blocked: BLOCKED
  kSyntax,           // a text matches no known form at all: ERR
  kClosed,           // the peer has closed the connection: ERR
};

/// A failure: its kind, and a message that says what failed, by how much, and which limit.
struct Error {
  Code code;
  std::string message;
};

/// Prints the error of a result whose value was read, and aborts the process.
[[noreturn]] inline void FailedResultWasRead(const Error& error) {
  std::fprintf(stderr, "cloakroom: the value of a failed result was read: %s\n",
               error.message.c_str());
  std::fflush(stderr);
  std::abort();
}

/// A value, or the error for which there is none. Reading the value of a failed result prints the
/// error and aborts the process.
template <typename T>
class Result : public tl::expected<T, Error> {
  using Base = tl::expected<T, Error>;

 public:
  using Base::Base;
  // With a defaulted constructor, each `return {}` would first zero the space for the error.
  Result() {}  // NOLINT(modernize-use-equals-default)

  [[nodiscard]] const T* operator->() const { return Checked().operator->(); }
  [[nodiscard]] T* operator->() { return Checked().operator->(); }
  [[nodiscard]] decltype(auto) operator*() const& { return *Checked(); }
  [[nodiscard]] decltype(auto) operator*() & { return *Checked(); }
  [[nodiscard]] decltype(auto) operator*() && { return *std::move(Checked()); }
  [[nodiscard]] decltype(auto) value() const& { return **this; }
  [[nodiscard]] decltype(auto) value() & { return **this; }
  [[nodiscard]] decltype(auto) value() && { return *std::move(*this); }

 private:
  [[nodiscard]] const Base& Checked() const {
    if (!this->has_value()) [[unlikely]]
      FailedResultWasRead(this->error());
    return *this;
  }
  [[nodiscard]] Base& Checked() { return const_cast<Base&>(std::as_const(*this).Checked()); }
};

}  // namespace cloakroom
