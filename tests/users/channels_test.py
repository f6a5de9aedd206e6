"""Consumers of Django Channels, with the channel layer of channels_redis."""

import asyncio
import unittest

from asgiref.testing import ApplicationCommunicator
from channels.exceptions import ChannelFull
from channels.generic.websocket import AsyncWebsocketConsumer
from channels.layers import get_channel_layer
from django.conf import settings
from django.test.utils import override_settings

from users import UserCase

if not settings.configured:
    settings.configure()


class Chat(AsyncWebsocketConsumer):
    groups = ["room"]

    async def receive(self, text_data: str) -> None:
        await self.channel_layer.group_send("room", {"type": "said", "text": text_data})

    async def said(self, event: dict[str, str]) -> None:
        await self.send(event["text"])


class Channels(UserCase, unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        """Creates two channel layers with the same settings, to simulate two processes."""
        # Silences asyncio's warnings about slow callbacks.
        asyncio.get_running_loop().slow_callback_duration = 60
        layer = {"BACKEND": "channels_redis.core.RedisChannelLayer",
                 "CONFIG": {"hosts": [f"redis://127.0.0.1:{self.server.port}/0"], "capacity": 3}}
        self.enterContext(override_settings(CHANNEL_LAYERS={"one": layer, "two": layer}))
        self.one, self.two = get_channel_layer("one"), get_channel_layer("two")
        self.addAsyncCleanup(self.one.close_pools)
        self.addAsyncCleanup(self.two.close_pools)

    async def enter(self, layer: str) -> ApplicationCommunicator:
        """Opens a WebSocket, as an ASGI server does."""
        class ChatOfProcess(Chat):
            channel_layer_alias = layer
        visitor = ApplicationCommunicator(ChatOfProcess.as_asgi(), {"type": "websocket"})
        await visitor.send_input({"type": "websocket.connect"})
        self.assertEqual((await visitor.receive_output(30))["type"], "websocket.accept")
        return visitor

    @staticmethod
    async def leave(visitor: ApplicationCommunicator) -> None:
        await visitor.send_input({"type": "websocket.disconnect", "code": 1000})
        await visitor.wait(30)

    async def test_group_message_reaches_every_member(self) -> None:
        ana, bob, eve = [await self.enter(layer) for layer in ("one", "two", "two")]
        await asyncio.to_thread(self.await_blocked, 2)
        for speaker, text in ((ana, "hello"), (eve, "bye")):
            await speaker.send_input({"type": "websocket.receive", "text": text})
            for visitor in (ana, bob, eve):
                self.assertEqual((await visitor.receive_output(30))["text"], text)
        await asyncio.to_thread(self.await_blocked, 2)
        for visitor, left in ((ana, 2), (eve, 1), (bob, 0)):
            await self.leave(visitor)
            self.assertEqual(self.client.call("ZCARD", "asgi:group:room"), left)

    async def test_channel_keeps_messages_in_order_up_to_its_capacity(self) -> None:
        for number in range(3):
            await self.one.send("thumbnails", {"type": "resize", "number": number})
        with self.assertRaises(ChannelFull):
            await self.one.send("thumbnails", {"type": "resize", "number": 3})
        for number in range(3):
            message = await asyncio.wait_for(self.two.receive("thumbnails"), 30)
            self.assertEqual(message["number"], number)
        await self.two.wait_received()
        self.assertEqual(self.client.call("KEYS", "*"), [])
