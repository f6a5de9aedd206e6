#include "client/cli/table/commands.h"
#include "client/cli/table/scans.h"
#include "store/base/format.h"

namespace cloakroom::tables {

Result<Outcome> Drop(const Target& target, Kind kind, Meter& meter) {
  meter.Begin("deleting");
  const bool of_users = kind == Kind::kUsers;
  uint64_t count = 0;
  Pipeline deletions(target, target.connections,
                     [&](Job& job, const redisReply& reply) -> Result<Pipeline::Then> {
                       if (reply.type != REDIS_REPLY_INTEGER) return ServerRefuses(reply);
                       // FRIEND.CLEAR returns the number of remaining rows, so repeat it until that
                       // is 0.
                       if (!of_users && reply.integer > 0) return Pipeline::Then::kSendAgain;
                       // On a retry, count a missing user as deleted: the first attempt deleted the
                       // user, but its reply was lost.
                       if (reply.integer > 0 || job.is_retry) ++count;
                       meter.Count();
                       return Pipeline::Then::kDone;
                     });
  const auto erase = [&](std::string_view id) {
    return deletions.Add(id, {Request({of_users ? "USER.DELETE" : "FRIEND.CLEAR", target.ns, id})});
  };
  if (of_users)
    TRY_VOID(
        ScanUsers(target, false, [&](std::string_view id, auto /*fields*/) { return erase(id); }));
  else
    TRY_VOID(ScanFriendOwners(target, erase));
  TRY_VOID(deletions.Finish());
  return Outcome{of_users ? "deleted " + Counted(count, "user") : "deleted all friendships"};
}

}  // namespace cloakroom::tables
