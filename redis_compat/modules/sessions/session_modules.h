#pragma once

#include <vector>

#include "redis_compat/command/args.h"
#include "redis_compat/command/context.h"
#include "redis_compat/command/reply.h"
#include "redis_compat/modules/sessions/session_args.h"
#include "redis_compat/routing/footprint.h"
#include "store/base/result.h"

namespace cloakroom {

// The handlers of SESSION.*. Their table is in session.cc.

// session_make.cc: commands that create sessions or tokens
Result<void> SessionCreate(CommandContext& ctx, Args args, Reply& reply);
Result<void> SessionAnon(CommandContext& ctx, Args args, Reply& reply);
Result<void> SessionPut(CommandContext& ctx, Args args, Reply& reply);
Result<void> SessionRotate(CommandContext& ctx, Args args, Reply& reply);
Result<void> SessionSecret(CommandContext& ctx, Args args, Reply& reply);

// session_use.cc: commands on one session
Result<void> SessionGet(CommandContext& ctx, Args args, Reply& reply);
Result<void> SessionSet(CommandContext& ctx, Args args, Reply& reply);
Result<void> SessionIncr(CommandContext& ctx, Args args, Reply& reply);
Result<void> SessionTouch(CommandContext& ctx, Args args, Reply& reply);
Result<void> SessionDestroy(CommandContext& ctx, Args args, Reply& reply);
/// Fails with REPLACED if `token` is rotated and its session lives on, here or in another shard.
Result<void> CheckNotReplaced(const CommandContext& ctx, const PresentedToken& token);
/// Writes the map with which SESSION.GET replies by default.
void WriteFullSession(const CommandContext& ctx, const OpenedSession& opened, const Namespace& ns,
                      const opt::SessionGet& options, Reply& reply);

// session_database.cc: the database that a namespace belongs to
Result<void> SessionDatabase(CommandContext& ctx, Args args, Reply& reply);

// session_device.cc: device bindings and recent addresses
Result<void> SessionBind(CommandContext& ctx, Args args, Reply& reply);
Result<void> SessionProve(CommandContext& ctx, Args args, Reply& reply);
/// Applies the options DEVICE and REPORTONLY.
///   errors  kVerbatim  WRONGDEVICE
Result<void> CheckDevice(CommandContext& ctx, const opt::OfDevice& options,
                         const FoundSession& found);
/// Applies the options DEVICE and FROM to a read of `opened`.
///   errors  kVerbatim  WRONGDEVICE
Result<void> InspectDevice(CommandContext& ctx, const opt::OfDevice& options,
                           const OpenedSession& opened);

// session_remember.cc: "remember me"
Result<void> SessionRemember(CommandContext& ctx, Args args, Reply& reply);
Result<void> SessionResume(CommandContext& ctx, Args args, Reply& reply);
Result<void> SessionForget(CommandContext& ctx, Args args, Reply& reply);

// session_by_id.cc: commands that identify a session by a web framework's session id
Result<void> SessionLoad(CommandContext& ctx, Args args, Reply& reply);
Result<void> SessionSave(CommandContext& ctx, Args args, Reply& reply);

// session_list.cc: commands on the sessions of a user or a namespace
Result<void> SessionList(CommandContext& ctx, Args args, Reply& reply);
Result<void> SessionRevoke(CommandContext& ctx, Args args, Reply& reply);
Result<void> SessionRevokeAll(CommandContext& ctx, Args args, Reply& reply);
Result<void> SessionPolicyCommand(CommandContext& ctx, Args args, Reply& reply);
Result<void> SessionNamespaces(CommandContext& ctx, Args args, Reply& reply);
Result<void> SessionStats(CommandContext& ctx, Args args, Reply& reply);

// session_scan.cc: commands that page through a namespace
Result<void> SessionScan(CommandContext& ctx, Args args, Reply& reply);
Result<void> SessionRevokeMatch(CommandContext& ctx, Args args, Reply& reply);

// session_block.cc: commands on blocked users
Result<void> SessionBlock(CommandContext& ctx, Args args, Reply& reply);
Result<void> SessionUnblock(CommandContext& ctx, Args args, Reply& reply);
Result<void> SessionBlocked(CommandContext& ctx, Args args, Reply& reply);

// session_by_handle.cc: the data of a user's sessions, without their tokens
Result<void> SessionRead(CommandContext& ctx, Args args, Reply& reply);
Result<void> SessionUpdate(CommandContext& ctx, Args args, Reply& reply);

// session_check.cc: the sessions of open sockets
Result<void> SessionCheck(CommandContext& ctx, Args args, Reply& reply);
bool FindCheckedUsers(Args args, std::vector<size_t>& keys);

// session_ended.cc: commands on the history of ended sessions
Result<void> SessionWhy(CommandContext& ctx, Args args, Reply& reply);
Result<void> SessionExplain(CommandContext& ctx, Args args, Reply& reply);
Result<void> SessionEnded(CommandContext& ctx, Args args, Reply& reply);
/// Writes the map of a history record.
void WriteEnded(const CommandContext& ctx, const EndedSession& record, Reply& reply);

// session_footprints.cc: see CommandSpec::footprint
Footprint SessionCreateFootprint(Args args, const FootprintContext& context);
Footprint SessionPutFootprint(Args args, const FootprintContext& context);
Footprint SessionLoadFootprint(Args args, const FootprintContext& context);
Footprint SessionSaveFootprint(Args args, const FootprintContext& context);
Footprint SessionRotateFootprint(Args args, const FootprintContext& context);
Footprint SessionSetFootprint(Args args, const FootprintContext& context);
/// Of a command that uses a token of `ns`, or of any namespace if that is empty.
Footprint TokenFootprint(const FootprintContext& context, std::string_view ns);
/// As TokenFootprint, for the namespace of the option NS. It parses only if that can matter.
template <typename Options>
Footprint TokenCommandFootprint(Args args, const FootprintContext& context) {
  Footprint of_any = TokenFootprint(context, "");
  if (of_any.conflicts != Footprint::kSessions) return of_any;
  const auto options = Options::Parse(args);
  return options ? TokenFootprint(context, opt::OfToken(*options).ns.value_or("")) : of_any;
}

}  // namespace cloakroom
