"""Typed Python methods for the commands of one namespace."""

from collections.abc import Collection, Mapping
from datetime import datetime
from typing import Any, Literal
from uuid import UUID

from . import _replies as read
from ._context import recording_revocation
from ._errors import WrongDevice
from ._history import ALL_ENDED, DEVICE_ENDED, OTHERS_ENDED, reason_or
from ._presented import presented_tokens
from ._replies import Device, Ended, Friend, FriendCounts, FriendState, Page, Session, User
from ._updates import Rules, Update, request_sessions
from ._wire import Arg, Awaiting, Blocking, Plan, Planning, Sender, call, listed, option, paired

Id = str | int
Fields = Mapping[str, Arg]


def _paging(cursor: str | None, count: int | None) -> list[Arg]:
    return option("CURSOR", cursor) + option("COUNT", count)


class _Sessions(Sender):
    _rules = Rules()  # The rules for `update_all_devices`, which each session store overrides.

    @call
    def login(self, user: Id, fields: Fields | None = None, *, meta: Fields | None = None,
              auth_at: int | None = None) -> Plan[str]:
        """Creates a session and returns its token. For `auth_at`, pass `User.at`."""
        reply = yield ["SESSION.CREATE", self.namespace, user, *option("AUTHAT", auth_at),
                       *paired("META", meta), *paired("FIELDS", fields)]
        return read.text(read.named(reply)["token"])

    @call
    def get_session(self, token: str) -> Plan[Session | None]:
        """Reads and extends a session. Returns None if it is missing or fails device binding."""
        presented = presented_tokens(self.namespace)
        checks: list[Arg] = []
        if presented:
            checks = yield from presented.checks(token)
        try:
            reply = yield ["SESSION.GET", token, "BRIEF", *checks, "NS", self.namespace]
        except WrongDevice:
            return None
        if reply is None:
            return None
        return Session(read.text(reply[0]) or None, reply[1], read.texts(reply[2:]))

    @call
    def set_session(self, token: str, fields: Fields | None = None, *,
                    delete: Collection[str] = (), if_version: int | None = None) -> Plan[int]:
        """Changes a session and returns its new version. Raises NoSession or VersionConflict."""
        if (fields or delete) and not isinstance(delete, str) and not self._rules.reads_prolong():
            # Delete the stored expiry time, so the server's timeout applies until the next save.
            delete = [*delete, read.VALID_UNTIL]
        return int((yield ["SESSION.SET", token, *option("IFVER", if_version),
                           *listed("DEL", delete), *paired("FIELDS", fields),
                           "NS", self.namespace]))

    @call
    def logout(self, token: str) -> Plan[bool]:
        """Ends a session, and returns whether it existed."""
        return bool((yield ["SESSION.DESTROY", token, "NS", self.namespace]))

    @call
    def devices(self, user: Id, current: str | None = None) -> Plan[list[Device]]:
        """Lists a user's sessions, and marks the one with the token `current`."""
        found: dict[str, Device] = {}
        cursor: str | None = "0"
        while cursor is not None:
            reply = yield ["SESSION.LIST", self.namespace, user, "CURSOR", cursor,
                           *option("CURRENT", current)]
            page = read.page(reply, read.device)
            found.update((each.handle, each) for each in page.items)
            cursor = page.cursor
        return list(found.values())

    @call
    def end_device(self, user: Id, handle: str, *, reason: str | None = None) -> Plan[bool]:
        """Ends one session of a user. False if the user has none with that handle. The history and
        the audit log show `reason`."""
        return bool((yield ["SESSION.REVOKE", self.namespace, user, "HANDLE", 1, handle,
                            "REASON", reason_or(DEVICE_ENDED, reason)]))

    @call
    def end_all_devices(self, user: Id, keep: str | None = None, *,
                        reason: str | None = None) -> Plan[int]:
        """Ends all of a user's sessions except the token `keep`. Returns how many have ended."""
        reason = reason_or(OTHERS_ENDED if keep else ALL_ENDED, reason)
        command = "SESSION.REVOKE", self.namespace, user, "ALL"
        cores = [session._core for session in request_sessions(str(user))
                 if session._client.namespace == self.namespace]
        for core in cores:
            if core.token != keep:
                yield from core.prepare_for_revocation()
        spared = next((core for core in cores if core.token == keep), None)
        with recording_revocation(command):
            if spared:
                return (yield from spared.end_other_devices(reason))
            return int((yield [*command, *option("EXCEPT", keep), "REASON", reason]))

    @call
    def update_all_devices(self, user: Id, set: Mapping[str, Any] | None = None,
                           remove: Collection[str] = ()) -> Plan[int]:
        """Sets and removes keys in all of a user's sessions, and returns the session count. If this
        object comes from a session store, values are encoded as in that store. Otherwise they are
        sent as in `set_session`."""
        return Update(self, SessionPlans(self.client, self.namespace).devices, self._rules, user,
                      set or {}, remove).run()

    @call
    def why_ended(self, token: str) -> Plan[Ended | None]:
        """Returns why the token's session ended, if the policy's `history` has recorded it."""
        reply = yield ["SESSION.WHY", token, "NS", self.namespace]
        return None if reply is None else read.ended(reply)

    @call
    def ended_devices(self, user: Id) -> Plan[list[Ended]]:
        """Returns a user's ended sessions, newest first. Requires the `history` policy."""
        replies = yield ["SESSION.ENDED", self.namespace, user]
        return [read.ended(reply) for reply in replies]


class _Ids(Sender):
    @call
    def next_id(self, sequence: str | None = None, *, above: int | None = None) -> Plan[int]:
        """Returns the next number of a sequence, whose name defaults to the namespace."""
        name = self.namespace if sequence is None else sequence
        return int((yield ["ID.NEXT", name, *option("ABOVE", above)]))

    @call
    def id_block(self, count: int, sequence: str | None = None) -> Plan[range]:
        """Allocates and returns the next `count` numbers of a sequence."""
        first, last = yield ["ID.BLOCK", self.namespace if sequence is None else sequence, count]
        return range(first, last + 1)

    @call
    def uuid(self) -> Plan[UUID]:
        return UUID(read.text((yield ["ID.UUID"])))

    @call
    def uuids(self, count: int) -> Plan[list[UUID]]:
        replies = yield ["ID.UUID", "COUNT", count]
        return [UUID(read.text(reply)) for reply in replies]


def _only(fields: Collection[str] | None) -> list[Arg]:
    return [] if fields is None else listed("FIELDS", fields) or ["FIELDS", 0]


class _Users(Sender):
    @call
    def create_user(self, id: Id, fields: Fields) -> Plan[None]:
        """Creates a user. Raises Exists if the id is in use, and Taken if a unique value is."""
        yield ["USER.CREATE", self.namespace, id, *(paired("FIELDS", fields) or ["FIELDS", 0])]

    @call
    def get_user(self, id: Id, *, fields: Collection[str] | None = None) -> Plan[User | None]:
        reply = yield ["USER.GET", self.namespace, id, *_only(fields)]
        return None if reply is None else read.user(reply)

    @call
    def find_user(self, field: str, value: Arg, *,
                  fields: Collection[str] | None = None) -> Plan[User | None]:
        """Finds a user by the value of a unique field."""
        reply = yield ["USER.FIND", self.namespace, field, value, *_only(fields)]
        return None if reply is None else read.user(reply)

    @call
    def set_user(self, id: Id, fields: Fields | None = None, *, delete: Collection[str] = (),
                 if_version: int | None = None) -> Plan[int]:
        """Changes a user and returns the new version. Raises NoUser, Taken or VersionConflict."""
        return int((yield ["USER.SET", self.namespace, id, *option("IFVER", if_version),
                           *listed("DEL", delete), *paired("FIELDS", fields)]))

    @call
    def delete_user(self, id: Id) -> Plan[bool]:
        """Deletes a user and ends their sessions. Returns False if there was no such user."""
        command = "USER.DELETE", self.namespace, id
        with recording_revocation(command):
            return bool((yield command))

    @call
    def count_users(self) -> Plan[int]:
        return int((yield ["USER.COUNT", self.namespace]))

    @call
    def scan_users(self, *, cursor: str | None = None, count: int | None = None,
                   fields: Collection[str] | None = None,
                   match: Mapping[str, str] | None = None) -> Plan[Page[User]]:
        """Returns a page of users. `match` maps fields to globs, of which one must match."""
        clauses = [arg for clause in (match or {}).items() for arg in ("MATCH", *clause)]
        reply = yield ["USER.SCAN", self.namespace, *_paging(cursor, count), *clauses,
                       *_only(fields)]
        return read.page(reply, read.user)

    @call
    def repair_user(self, id: Id) -> Plan[None]:
        yield ["USER.REPAIR", self.namespace, id]


class _Friends(Sender):
    @call
    def add_friend(self, user: Id, other: Id, *, ask: bool = False, nx: bool = False,
                   since: datetime | None = None) -> Plan[FriendState | None]:
        """Adds a friendship, or with `ask` sends or accepts a request. Returns the new state, or
        None if it is unchanged."""
        unix_ms = None if since is None else round(since.timestamp() * 1000)
        reply = yield ["FRIEND.ADD", self.namespace, user, other, *(["ASK"] if ask else []),
                       *(["NX"] if nx else []), *option("SINCE", unix_ms)]
        return None if reply is None else read.state(reply)

    @call
    def remove_friend(self, user: Id, other: Id) -> Plan[FriendState | None]:
        """Removes a friendship or request. Returns the previous state, or None without one."""
        reply = yield ["FRIEND.REMOVE", self.namespace, user, other]
        return None if reply is None else read.state(reply)

    @call
    def check_friends(self, user: Id, *others: Id) -> Plan[list[FriendState]]:
        if not others:
            return []
        replies = yield ["FRIEND.CHECK", self.namespace, user, *others]
        return [read.state(reply) for reply in replies]

    @call
    def list_friends(self, user: Id, state: Literal["friends", "sent", "received"] = "friends", *,
                     cursor: str | None = None, count: int | None = None) -> Plan[Page[Friend]]:
        """Returns a page of a user's friends or friend requests, newest first."""
        reply = yield ["FRIEND.LIST", self.namespace, user, "STATE", state, *_paging(cursor, count)]
        return read.page(reply, lambda pair: Friend(read.text(pair[0]), read.moment(pair[1])))

    @call
    def count_friends(self, user: Id) -> Plan[FriendCounts]:
        of = read.named((yield ["FRIEND.COUNT", self.namespace, user]))
        return FriendCounts(of["friends"], of["sent"], of["received"])

    @call
    def clear_friends(self, user: Id) -> Plan[None]:
        """Removes all friendships and requests of a user, however many commands that takes."""
        has_more = True
        while has_more:
            has_more = yield ["FRIEND.CLEAR", self.namespace, user]

    @call
    def scan_friends(self, *, cursor: str | None = None,
                     count: int | None = None) -> Plan[Page[str]]:
        """Returns a page of users with friends or requests. A user may appear more than once."""
        reply = yield ["FRIEND.SCAN", self.namespace, *_paging(cursor, count)]
        return read.page(reply, read.text)

    @call
    def repair_friends(self, user: Id, other: Id) -> Plan[None]:
        yield ["FRIEND.REPAIR", self.namespace, user, other]


class SessionPlans(_Sessions, Planning):
    """The session methods as generators of commands, for use inside other operations."""


class Cloakroom(_Sessions, _Ids, _Users, _Friends, Blocking):
    """A typed client for one namespace's sessions and tables, built on `redis.Redis`."""


class AsyncCloakroom(_Sessions, _Ids, _Users, _Friends, Awaiting):
    """The async version of `Cloakroom`. Calls on a blocking client run in a thread pool."""
