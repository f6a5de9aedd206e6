"""Tests that an asyncio client's features still work when calls use its connections directly."""

import asyncio
import unittest
from typing import Any
from unittest import mock

import redis.asyncio
from clients import StoreCase

from cloakroom import AsyncCloakroom


class AsyncDirectTest(StoreCase, unittest.IsolatedAsyncioTestCase):
    def room(self, **options: Any) -> AsyncCloakroom:
        client = redis.asyncio.Redis(host="127.0.0.1", port=self.tap.port, **options)
        self.addAsyncCleanup(client.aclose)
        return AsyncCloakroom(client, self._testMethodName)

    async def test_tracer_on_execute_command_sees_a_read(self) -> None:
        room = self.room()
        token = await room.login("ana")
        with mock.patch.object(redis.asyncio.Redis, "execute_command", autospec=True,
                               side_effect=redis.asyncio.Redis.execute_command) as traced:
            await room.get_session(token)
        self.assertEqual([call.args[1] for call in traced.call_args_list], ["SESSION.GET"])

    async def test_single_connection_client_opens_no_other_connection(self) -> None:
        room = self.room(single_connection_client=True, max_connections=1)
        self.assertIsNone(await room.get_session("x" * 35))
        self.assertEqual((await room.get_session(await room.login("ana"))).user, "ana")

    async def test_reply_to_a_cancelled_call_never_reaches_the_next_call(self) -> None:
        room = self.room(max_connections=1, decode_responses=True)
        ana, bob = await room.login("ana"), await room.login("bob")
        with mock.patch.object(redis.asyncio.Connection, "can_read", return_value=False):
            with mock.patch.object(redis.asyncio.Connection, "read_response",
                                   side_effect=asyncio.CancelledError):
                with self.assertRaises(asyncio.CancelledError):
                    await room.get_session(ana)
            self.assertEqual((await room.get_session(bob)).user, "bob")
