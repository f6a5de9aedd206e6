#include "redis_compat/forwarding/channel_tracking.h"

#include <utility>
#include <vector>

#include "redis_compat/resp/command_text.h"

namespace cloakroom {

bool ChannelTracking::NeedsCaching(const ClientState& client) {
  const Tracker* const tracker = ClusterTrackerOf(client);
  return tracker != nullptr && (tracker->optin || tracker->optout) &&
         tracker->last_forwarded == Tracker::Request::kTrackedRead;
}

std::string ChannelTracking::ModeCommand() const {
  const TrackingMode* const mode = client_.tracking;
  if (mode == nullptr) return "CLIENT TRACKING OFF\r\n";
  const std::string id = std::to_string(client_.id);
  std::vector<std::string_view> args = {"CLIENT", "TRACKING", "ON"};
  if (is_loopback_) args.insert(args.end(), {"REDIRECT", id});
  if (mode->optin || mode->optout) args.emplace_back("OPTIN");
  if (mode->noloop) args.emplace_back("NOLOOP");
  if (mode->bcast) args.emplace_back("BCAST");
  for (const std::string& prefix : mode->prefixes) args.insert(args.end(), {"PREFIX", prefix});
  std::string command;
  AppendCommand(command, args);
  return command;
}

bool ChannelTracking::Update() {
  if (Tracker* const tracker = TrackerOf(client_)) tracker->uses_primaries = true;
  std::string command = ModeCommand();
  if (command == told_) return false;
  told_ = std::move(command);
  unsent_ += told_;
  ++unanswered_;
  return true;
}

bool ChannelTracking::Receive(std::string_view piece, bool is_end, bool in_order) {
  received_ += piece;
  if (!is_end) return true;
  const std::string message = std::exchange(received_, {});
  Tracker* const tracker = TrackerOf(client_);
  if (message.starts_with('>')) {
    if (tracker != nullptr) invalidations_.Relay(*tracker, shard_, message, in_order);
    return true;
  }
  --unanswered_;
  was_confirmed_ = true;
  // Invalidate the client's cache, because its other connections may have filled it before this
  // shard began to broadcast invalidations.
  if (tracker != nullptr && tracker->bcast && tracker->starts_until_ms == 0) Lose();
  return message.starts_with('+');
}

void ChannelTracking::Lose() {
  Tracker* const tracker = TrackerOf(client_);
  if (tracker == nullptr || !was_confirmed_ || is_loopback_) return;
  invalidations_.AddLoss(*tracker);
  invalidations_.Deliver(client_);
}

}  // namespace cloakroom
