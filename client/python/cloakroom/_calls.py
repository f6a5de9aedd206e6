"""The commands of one namespace as typed calls."""

from collections.abc import Collection, Mapping
from datetime import datetime
from typing import Any, Literal
from uuid import UUID

from . import _replies as read
from ._context import noting
from ._errors import WrongDevice
from ._presented import presented_tokens
from ._replies import Device, Ended, Friend, FriendCounts, FriendState, Page, Session, User
from ._updates import Rules, Update, request_sessions
from ._wire import Awaiting, Blocking, Plan, Planning, Sender, Word, call, listed, option, paired

Id = str | int
Fields = Mapping[str, Word]


def _paging(cursor: str | None, count: int | None) -> list[Word]:
    return option("CURSOR", cursor) + option("COUNT", count)


class _Sessions(Sender):
    _rules = Rules()  # a store sets its own

    @call
    def login(self, user: Id, fields: Fields | None = None, *, meta: Fields | None = None,
              auth_at: int | None = None) -> Plan[str]:
        """Makes a session, and returns its token. `auth_at` is the `at` of a User."""
        reply = yield ["SESSION.CREATE", self.namespace, user, *option("AUTHAT", auth_at),
                       *paired("META", meta), *paired("FIELDS", fields)]
        return read.text(read.named(reply)["token"])

    @call
    def get_session(self, token: str) -> Plan[Session | None]:
        """Reads a session, and keeps it alive. None also if device binding refuses the token."""
        presented = presented_tokens(self.namespace)
        checks = (yield from presented.checks(token)) if presented else []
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
        """Returns the new version. Raises NoSession or VersionConflict."""
        if (fields or delete) and not isinstance(delete, str) and not self._rules.reads_prolong():
            delete = [*delete, read.VALID_UNTIL]  # the server's timeout applies until the next save
        return int((yield ["SESSION.SET", token, *option("IFVER", if_version),
                           *listed("DEL", delete), *paired("FIELDS", fields),
                           "NS", self.namespace]))

    @call
    def logout(self, token: str) -> Plan[bool]:
        """Ends a session. False if there was none."""
        return bool((yield ["SESSION.DESTROY", token, "NS", self.namespace]))

    @call
    def devices(self, user: Id, current: str | None = None) -> Plan[list[Device]]:
        """All sessions of a user. That of the token `current` is marked."""
        found: dict[str, Device] = {}
        cursor: str | None = "0"
        while cursor is not None:
            page = read.page((yield ["SESSION.LIST", self.namespace, user, "CURSOR", cursor,
                                     *option("CURRENT", current)]), read.device)
            found.update((each.handle, each) for each in page.items)
            cursor = page.cursor
        return list(found.values())

    @call
    def end_device(self, user: Id, handle: str) -> Plan[bool]:
        """Ends one session of a user. False if the user has none with that handle."""
        return bool((yield ["SESSION.REVOKE", self.namespace, user, "HANDLE", 1, handle]))

    @call
    def end_all_devices(self, user: Id, keep: str | None = None) -> Plan[int]:
        """Ends the sessions of a user, but for that of the token `keep`. Returns how many."""
        for own in request_sessions(str(user)):
            if own._room.namespace == self.namespace and own._core.token != keep:
                yield from own._core.read_before_end()
        with noting(command := ("SESSION.REVOKE", self.namespace, user, "ALL")):
            return int((yield [*command, *option("EXCEPT", keep)]))

    @call
    def update_all_devices(self, user: Id, set: Mapping[str, Any] | None = None,
                           remove: Collection[str] = ()) -> Plan[int]:
        """Sets and removes keys in all sessions of a user, and returns in how many. A store's
        object encodes values as that store does; any other takes those of `set_session`."""
        return Update(self, SessionPlans(self.client, self.namespace).devices, self._rules, user,
                      set or {}, remove).run()

    @call
    def why_ended(self, token: str) -> Plan[Ended | None]:
        """What the policy's `history` remembers of the token's session."""
        reply = yield ["SESSION.WHY", token, "NS", self.namespace]
        return None if reply is None else read.ended(reply)

    @call
    def ended_devices(self, user: Id) -> Plan[list[Ended]]:
        """The ended sessions of a user that the policy's `history` remembers, the newest first."""
        replies = yield ["SESSION.ENDED", self.namespace, user]
        return [read.ended(reply) for reply in replies]


class _Ids(Sender):
    @call
    def next_id(self, sequence: str | None = None, *, above: int | None = None) -> Plan[int]:
        """The next number of a sequence, by default of that with the name of the namespace."""
        name = self.namespace if sequence is None else sequence
        return int((yield ["ID.NEXT", name, *option("ABOVE", above)]))

    @call
    def id_block(self, count: int, sequence: str | None = None) -> Plan[range]:
        """The next `count` numbers of a sequence."""
        first, last = yield ["ID.BLOCK", self.namespace if sequence is None else sequence, count]
        return range(first, last + 1)

    @call
    def uuid(self) -> Plan[UUID]:
        return UUID(read.text((yield ["ID.UUID"])))

    @call
    def uuids(self, count: int) -> Plan[list[UUID]]:
        replies = yield ["ID.UUID", "COUNT", count]
        return [UUID(read.text(reply)) for reply in replies]


def _only(fields: Collection[str] | None) -> list[Word]:
    return [] if fields is None else listed("FIELDS", fields) or ["FIELDS", 0]


class _Users(Sender):
    @call
    def create_user(self, id: Id, fields: Fields) -> Plan[None]:
        """Raises Exists if the id is in use, and Taken if a unique value is."""
        yield ["USER.CREATE", self.namespace, id, *(paired("FIELDS", fields) or ["FIELDS", 0])]

    @call
    def get_user(self, id: Id, *, fields: Collection[str] | None = None) -> Plan[User | None]:
        reply = yield ["USER.GET", self.namespace, id, *_only(fields)]
        return None if reply is None else read.user(reply)

    @call
    def find_user(self, field: str, value: Word, *,
                  fields: Collection[str] | None = None) -> Plan[User | None]:
        """The holder of a unique value."""
        reply = yield ["USER.FIND", self.namespace, field, value, *_only(fields)]
        return None if reply is None else read.user(reply)

    @call
    def set_user(self, id: Id, fields: Fields | None = None, *, delete: Collection[str] = (),
                 if_version: int | None = None) -> Plan[int]:
        """Returns the new version. Raises NoUser, Taken or VersionConflict."""
        return int((yield ["USER.SET", self.namespace, id, *option("IFVER", if_version),
                           *listed("DEL", delete), *paired("FIELDS", fields)]))

    @call
    def delete_user(self, id: Id) -> Plan[bool]:
        """Also ends the user's sessions. False if there was no such user."""
        with noting(command := ("USER.DELETE", self.namespace, id)):
            return bool((yield command))

    @call
    def count_users(self) -> Plan[int]:
        return int((yield ["USER.COUNT", self.namespace]))

    @call
    def scan_users(self, *, cursor: str | None = None, count: int | None = None,
                   fields: Collection[str] | None = None,
                   match: Mapping[str, str] | None = None) -> Plan[Page[User]]:
        """`match` has a glob for each field, of which any must match."""
        clauses = [word for clause in (match or {}).items() for word in ("MATCH", *clause)]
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
        """Returns the new state, or None if it is as before. `ask` sends or accepts a request."""
        unix_ms = None if since is None else round(since.timestamp() * 1000)
        reply = yield ["FRIEND.ADD", self.namespace, user, other, *(["ASK"] if ask else []),
                       *(["NX"] if nx else []), *option("SINCE", unix_ms)]
        return None if reply is None else read.state(reply)

    @call
    def remove_friend(self, user: Id, other: Id) -> Plan[FriendState | None]:
        """Returns the state before, or None if there was nothing between the two."""
        reply = yield ["FRIEND.REMOVE", self.namespace, user, other]
        return None if reply is None else read.state(reply)

    @call
    def check_friends(self, user: Id, *others: Id) -> Plan[list[FriendState]]:
        replies = (yield ["FRIEND.CHECK", self.namespace, user, *others]) if others else []
        return [read.state(reply) for reply in replies]

    @call
    def list_friends(self, user: Id, state: Literal["friends", "sent", "received"] = "friends", *,
                     cursor: str | None = None, count: int | None = None) -> Plan[Page[Friend]]:
        """The newest come first."""
        reply = yield ["FRIEND.LIST", self.namespace, user, "STATE", state, *_paging(cursor, count)]
        return read.page(reply, lambda pair: Friend(read.text(pair[0]), read.moment(pair[1])))

    @call
    def count_friends(self, user: Id) -> Plan[FriendCounts]:
        of = read.named((yield ["FRIEND.COUNT", self.namespace, user]))
        return FriendCounts(of["friends"], of["sent"], of["received"])

    @call
    def clear_friends(self, user: Id) -> Plan[None]:
        """Removes all friendships and requests of a user, however many commands that takes."""
        while (yield ["FRIEND.CLEAR", self.namespace, user]):
            pass

    @call
    def scan_friends(self, *, cursor: str | None = None,
                     count: int | None = None) -> Plan[Page[str]]:
        """Users who have a friendship or a request. They can repeat."""
        reply = yield ["FRIEND.SCAN", self.namespace, *_paging(cursor, count)]
        return read.page(reply, read.text)

    @call
    def repair_friends(self, user: Id, other: Id) -> Plan[None]:
        yield ["FRIEND.REPAIR", self.namespace, user, other]


class SessionPlans(_Sessions, Planning):
    """The session calls as plans."""


class Cloakroom(_Sessions, _Ids, _Users, _Friends, Blocking):
    """The sessions and tables of a namespace, over a `redis.Redis`."""


class AsyncCloakroom(_Sessions, _Ids, _Users, _Friends, Awaiting):
    """The calls of `Cloakroom` as coroutines. A blocking client runs in threads."""
