#pragma once

#include "redis_compat/modules/sessions/command_options.h"

/// The arguments of each session command.
namespace cloakroom::opt {

using SessionCreate = Command<"ns user", Idle, Abs, AuthAt, Or<AuthAge>, Max, Meta, Fields>;
using SessionAnon = Command<"ns", Idle, Abs, Meta, Fields>;
using SessionPut =
    Command<"ns token user", Nx, Or<Xx>, Idle, Abs, AuthAt, Or<AuthAge>, IfVer, Meta, Fields>;
using SessionGet = Command<"token", FieldNames, Or<NoData>, NoTouch, Or<NoExtend>, IfNewer,
                           MaxAuthAge, Or<Brief>, Or<Joined>, Mark, NoReuse, NoGrace, Or<Follow>,
                           Device, ReportOnly, From, Seen, WithTtl, Ns>;
using SessionSet = Command<"token", IfVer, Or<Since>, And<Unchanged>, Del, Meta, Fields, Idle, Abs,
                           Logout, Seen, Follow, Ns>;
using SessionIncr = Command<"token field increment", Follow, Ns>;
using SessionTouch = Command<"token", Idle, Follow, Ns>;
using SessionRotate = Command<"token", To, User, Reauth, AuthAt, Or<AuthAge>, Grace, Max, IfVer,
                              Idle, Abs, Del, Meta, Fields, Seen, NoReuse, Ns>;
using SessionSecret = Command<"ns id">;
using SessionDestroy = Command<"token [token ...]", Follow, Ns>;  // see DestroyedEnd
using SessionBind = Command<"token", Ns>;
using SessionProve = Command<"ns id", Proof, For>;
using SessionRemember = Command<"token seconds", Secret, Ns>;
using SessionResume = Command<"ns secret", To, Or<Peek>, Idle, Abs, Device, ReportOnly, From>;
using SessionForget = Command<"ns secret", Keep>;
using SessionLoad = Command<"ns id", Joined, WithVersion, WithTtl>;
using SessionSave = Command<"ns id", Nx, Or<Xx>, Or<IfHandle>, Replace, Restart, User, Or<Logout>,
                            AuthAt, Or<AuthAge>, Idle, Del, Meta, Fields, Order, Seen, Adopt>;
using SessionList = Command<"ns user", Cursor, Count, Current>;
using SessionRead = Command<"ns user handle">;
using SessionUpdate =
    Command<"ns user", Required<All>, Or<Handle>, AndMaybe<IfVer>, Del, Meta, Fields>;
using SessionScan = Command<"ns", Cursor, Count, All, Ended, Or<Logins>, Ip, Before, SinceTime,
                            Agent, Meta, Acting, Label>;
using SessionRevoke =
    Command<"ns user", Required<All>, Or<Handles>, Except, Or<ExceptHandle>, NoSync, Detail>;
using SessionRevokeAll = Command<"ns", Detail>;
using SessionRevokeMatch =
    Command<"ns", Cursor, Count, Ip, Before, SinceTime, Agent, Meta, Acting, Detail>;
using SessionBlock = Command<"ns user", For, Reason>;
using SessionUnblock = Command<"ns user">;
using SessionBlocked = Command<"ns", User, Cursor, Count>;
using SessionStats = Command<"[ns]">;
using SessionWhy = Command<"token", Ns>;
using SessionExplain = Command<"token text", Ns>;
using SessionEnded = Command<"ns user", WithCut>;
using SessionCheck = Command<"ns", Touch, Partial, Required<Users>>;

// What the functions read that several commands share.

using OfToken = Values<Ns, NoReuse, Follow>;
using OfAuthTime = Values<AuthAt, AuthAge>;
using OfNewSession = Values<Idle, Abs, AuthAt, AuthAge, Max, Meta, Fields>;
using OfChange = Values<IfVer, Since, Unchanged, Del, Meta, Fields, Idle, Abs, Logout>;
using OfDevice = Values<Device, ReportOnly, From>;
using OfSearch = Values<Cursor, Count, Logins, Ip, Before, SinceTime, Agent, Meta, Acting, Label>;
using ForOtherShards = Values<AuthAt, AuthAge, Max, User, To, Except, Ns>;

}  // namespace cloakroom::opt
