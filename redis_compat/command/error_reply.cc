#include "redis_compat/command/error_reply.h"

namespace cloakroom {
namespace {

/// Returns the prefix of an error reply, such as ERR, or "" if the message already includes one.
std::string_view PrefixOf(Code code) {
  switch (code) {
    case Code::kInvalid:
    case Code::kOutOfRange:
    case Code::kUnavailable:
    case Code::kNotFound:
    case Code::kNoSpace:
    case Code::kIo:
    case Code::kSyncFailed:
    case Code::kDamaged:
    case Code::kSaving:
    case Code::kTooLong:
    case Code::kSyntax:
    case Code::kClosed:
      return "ERR";
    case Code::kWrongType:
      return "WRONGTYPE";
    case Code::kNoMemory:
      return "OOM";
    case Code::kNoSession:
      return "NOSESSION";
    case Code::kVersionConflict:
      return "VERCONFLICT";
    case Code::kSessionLimit:
      return "SESSLIMIT";
    case Code::kRevoked:
      return "REVOKED";
    case Code::kBlocked:
      return "BLOCKED";
    case Code::kUserMismatch:
      return "USERMISMATCH";
    case Code::kTooBig:
      return "TOOBIG";
    case Code::kNoAuth:
      return "NOAUTH";
    case Code::kWrongPass:
      return "WRONGPASS";
    case Code::kNoProto:
      return "NOPROTO";
    case Code::kExecAbort:
      return "EXECABORT";
    case Code::kRefused:
    case Code::kImagesFail:
      return "MISCONF";
    case Code::kLoading:
      return "LOADING";
    case Code::kBusy:
      return "BUSY";
    case Code::kPrimaryLost:
      return "MASTERDOWN";
    case Code::kVerbatim:
      return "";
  }
  return "ERR";
}

/// The text for an error without a message.
std::string_view DefaultMessage(Code code) {
  switch (code) {
    case Code::kNoSession:
      return "no such session";
    case Code::kNoAuth:
      return "Authentication required.";
    case Code::kNoMemory:
      return "command not allowed when used memory > 'maxmemory'.";
    case Code::kWrongType:
      return "Operation against a key holding the wrong kind of value";
    case Code::kWrongPass:
      return "invalid username-password pair or user is disabled.";
    case Code::kLoading:
      return "Redis is loading the dataset in memory";
    case Code::kExecAbort:
      return "Transaction discarded because of previous errors.";
    case Code::kSaving:
      return "Background save already in progress";
    case Code::kTooLong:
      return "string exceeds maximum allowed size (proto-max-bulk-len)";
    case Code::kBusy:
      return "Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.";
    case Code::kPrimaryLost:
      return "Link with MASTER is down and replica-serve-stale-data is set to 'no'.";
    case Code::kImagesFail:
      return "Redis is configured to save RDB snapshots, but it's currently unable to persist to "
             "disk. Commands that may modify the data set are disabled, because this instance is "
             "configured to report errors during writes if RDB snapshotting fails "
             "(stop-writes-on-bgsave-error option). Please check the Redis logs for details about "
             "the RDB error.";
    default:
      return "";
  }
}

void AppendLine(std::string& out, const Error& error) {
  const std::string_view prefix = PrefixOf(error.code);
  std::string_view message = error.message;
  if (message.empty()) message = DefaultMessage(error.code);
  while (!message.empty() && (message.back() == '\r' || message.back() == '\n'))
    message.remove_suffix(1);
  out += prefix;
  if (!prefix.empty() && !message.empty()) out += ' ';
  if (error.code == Code::kRefused && !message.empty()) out += "Errors writing to the AOF file: ";
  for (const char c : message) out += c == '\r' || c == '\n' ? ' ' : c;
}

}  // namespace

void AppendError(std::string& out, const Error& error) {
  out += '-';
  AppendLine(out, error);
  out += "\r\n";
}

std::string ErrorLine(const Error& error) {
  std::string line;
  AppendLine(line, error);
  return line;
}

std::string_view ErrorPrefixOf(std::string_view reply) {
  if (reply.empty() || reply[0] != '-') return {};
  reply.remove_prefix(1);
  return reply.substr(0, reply.find_first_of(" \r"));
}

std::span<const std::string_view> OwnErrorPrefixes() {
  static constexpr std::string_view kPrefixes[] = {
      "BADPROOF",   "BLOCKED",      "BUSY",        "BUSYGROUP", "BUSYKEY",     "CLUSTERDOWN",
      "CROSSSLOT",  "ERR",          "EXECABORT",   "EXISTS",    "LOADING",     "MASTERDOWN",
      "MISCONF",    "MOVED",        "NOAUTH",      "NOGROUP",   "NOPERM",      "NOPROTO",
      "NOREPLICAS", "NOSCRIPT",     "NOSESSION",   "NOTBUSY",   "NOUSER",      "OOM",
      "PARTIAL",    "QUOTA",        "RATELIMIT",   "READONLY",  "REPLACED",    "REVOKED",
      "SESSLIMIT",  "STALE",        "TAKEN",       "TOOBIG",    "TRYAGAIN",    "UNCERTAIN",
      "UNKILLABLE", "USERMISMATCH", "VERCONFLICT", "WRONGDB",   "WRONGDEVICE", "WRONGPASS",
      "WRONGTYPE"};
  return kPrefixes;
}

}  // namespace cloakroom
