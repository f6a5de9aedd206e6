#pragma once

#include "redis_compat/modules/sessions/command_options.h"

/// The arguments of the table commands that have options.
namespace cloakroom::opt {

using IdNext = Command<"seq", Above>;
using IdUuid = Command<"", Count>;

using UserCreate = Command<"ns user-id", Required<Fields>>;
using UserGet = Command<"ns user-id", FieldNames>;
using UserFind = Command<"ns field value", FieldNames>;
using UserSet = Command<"ns user-id", IfVer, Del, Fields>;
using UserScan = Command<"ns", Cursor, Count, Match, NoCase, WithScanned, FieldNames>;

using FriendAdd = Command<"ns user other", Ask, Nx, SinceTime>;
using FriendList = Command<"ns user", State, Cursor, Count>;
using FriendScan = Command<"ns", Cursor, Count>;

}  // namespace cloakroom::opt
