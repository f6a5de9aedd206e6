#include "client/cli/connection/conversation.h"

#include <absl/strings/ascii.h>
#include <poll.h>

#include <algorithm>
#include <array>
#include <cstdlib>

#include "client/cli/connection/calls.h"
#include "redis_compat/command/args.h"
#include "redis_compat/resp/inline_args.h"
#include "redis_compat/resp/reply_scanner.h"

namespace cloakroom {
namespace {

Endpoint LoggedIn(Endpoint endpoint, const Conversation::ArgList& auth) {
  endpoint.user = auth.size() > 2 ? auth[1] : "";
  endpoint.password = auth.back();
  return endpoint;
}

}  // namespace

Conversation::ArgList WithReason(Conversation::ArgList args, const std::string& reason) {
  if (!reason.empty()) args.insert(args.end(), {"REASON", reason});
  return args;
}

bool IsEndless(const Conversation::ArgList& args) {
  const std::string name = absl::AsciiStrToLower(args[0]);
  return name == "subscribe" || name == "psubscribe" || name == "ssubscribe" || name == "monitor";
}

Result<void> Conversation::Connect(const ArgList& next) {
  if (open_) return {};
  const bool logs_in = next.size() > 1 && EqualsIgnoreCase(next[0], "auth");
  TRY(Link link, Link::Open(logs_in ? LoggedIn(endpoint_, next) : endpoint_));
  open_ = Open{.link = std::move(link), .owes_hello = wants_resp3_};
  return {};
}

Result<bool> Conversation::Say(const ArgList& args, FunctionRef<bool(ReplyTree)> show) {
  TRY_VOID(Connect());
  Result<bool> accepted = Exchange(args, show);
  if (accepted) return accepted;
  const bool saw_eof = open_->link.saw_eof();
  open_.reset();
  // SHUTDOWN replies only if it fails.
  if (EqualsIgnoreCase(args[0], "shutdown") && saw_eof) return true;
  return accepted;
}

Result<ReplyTree> Conversation::Ask(const ArgList& args) {
  ReplyTree last;
  const auto keep = [&last](ReplyTree reply) {
    last = std::move(reply);
    return true;
  };
  TRY(const bool accepted, Say(args, keep));
  if (!accepted) return ErrorOfReply(last.text);
  return last;
}

void Conversation::ForgetIfClosed() {
  if (!open_ || open_->queued || open_->watches) return;
  pollfd file{.fd = socket(), .events = POLLRDHUP, .revents = 0};
  if (poll(&file, 1, 0) > 0) open_.reset();
}

Result<bool> Conversation::Exchange(const ArgList& args, FunctionRef<bool(ReplyTree)> show) {
  if (open_->owes_hello) TRY_VOID(Greet());
  TRY_VOID(open_->link.Send(args));
  const bool is_endless = !in_transaction() && IsEndless(args);
  // UNSUBSCRIBE gets one reply per channel. In RESP3, these replies are push messages.
  const bool unsubscribes =
      !in_transaction() && absl::AsciiStrToLower(args[0]).ends_with("unsubscribe");
  for (size_t left = unsubscribes ? std::max<size_t>(args.size() - 1, 1) : 1; left > 0;) {
    TRY(ReplyTree reply, Receive());
    if (!is_endless && (unsubscribes || reply.kind != ReplyKind::kPush)) {
      Follow(args, reply);
      --left;
    }
    const bool is_refused = reply.is_error();
    if (!show(std::move(reply)) || is_refused) return false;
  }
  return true;
}

Result<void> Conversation::Greet() {
  TRY_VOID(open_->link.Send(ArgList{"HELLO", "3"}));
  TRY(const ReplyTree reply, Receive());
  // A server that refuses the connection sends the reason instead of its first reply, and then
  // disconnects.
  if (reply.text.starts_with("DENIED") || reply.text.starts_with("ERR max number"))
    return Fail(Code::kUnavailable, "{}", reply.text);
  open_->owes_hello = reply.text.starts_with("NOAUTH");
  return {};
}

Result<ReplyTree> Conversation::Receive() {
  std::string& unread = open_->unread;
  ReplyScanner scanner;
  for (size_t scanned = 0;;) {
    const ReplyScanner::Step step = scanner.Next(std::string_view(unread).substr(scanned));
    scanned += step.consumed;
    if (step.status == ReplyScanner::Status::kEnd) {
      Result<ReplyTree> reply = ParseReplyTree(std::string_view(unread).substr(0, scanned));
      unread.erase(0, scanned);
      return reply;
    }
    if (step.status == ReplyScanner::Status::kError) {
      std::string first;
      AppendQuoted(first, unread.substr(0, 1));
      return Fail(Code::kUnavailable,
                  "the port is not a client port: Protocol error, got {} as reply type byte",
                  first);
    }
    std::array<char, 16 << 10> part;
    TRY(const size_t size_bytes, open_->link.Read(part));
    unread.append(part.data(), size_bytes);
  }
}

void Conversation::Follow(const ArgList& args, const ReplyTree& reply) {
  const std::string name = absl::AsciiStrToLower(args[0]);
  if (reply.is_error() && name != "exec") return;
  if (in_transaction() && reply.text == "QUEUED") {
    open_->queued->push_back(args);
  } else if (in_transaction() && (name == "exec" || name == "discard")) {
    const std::vector<ArgList> queued = *std::exchange(open_->queued, std::nullopt);
    open_->watches = false;
    for (size_t i = 0; i < std::min(queued.size(), reply.elements.size()); ++i)
      Follow(queued[i], reply.elements[i]);
  } else if (name == "multi") {
    open_->queued.emplace();
  } else if (name == "watch" || name == "unwatch") {
    open_->watches = name == "watch";
  } else if (name == "select") {
    endpoint_.database = std::atoi(args.back().c_str());
  } else if (name == "auth") {
    endpoint_ = LoggedIn(endpoint_, args);
  } else if (name == "hello" && args.size() > 1) {
    wants_resp3_ = args[1] == "3";
    open_->owes_hello = false;
    for (size_t i = 2; i + 2 < args.size(); i += 2)
      if (EqualsIgnoreCase(args[i], "auth"))
        return Follow({"auth", args[i + 1], args[i + 2]}, reply);
  } else if (name == "reset") {
    endpoint_.user.clear();
    endpoint_.password.clear();
    endpoint_.database = 0;
    open_->queued.reset();
    open_->watches = false;
    open_->owes_hello = wants_resp3_;
  }
}

}  // namespace cloakroom
