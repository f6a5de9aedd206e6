"""Serves the application with Channels, for the socket cases."""

import os

import uvicorn
from channels.auth import AuthMiddlewareStack
from channels.generic.websocket import AsyncJsonWebsocketConsumer
from channels.routing import ProtocolTypeRouter
from django.core.asgi import get_asgi_application

from cloakroom.django import CloakroomSocketMiddleware


class Consumer(AsyncJsonWebsocketConsumer):
    async def connect(self):
        await self.accept()
        await self.receive("me")

    async def receive(self, text_data):
        if text_data == "touch":
            await self.scope["cloakroom.watch"].touch()
        await self.send_json({"user": self.scope["user"].pk})


def serve():
    sockets = CloakroomSocketMiddleware(AuthMiddlewareStack(Consumer.as_asgi()),
                                        check_every=int(os.environ["CHECK_EVERY_MS"]) / 1000,
                                        max_outage=int(os.environ["MAX_OUTAGE_MS"]) / 1000)
    uvicorn.run(ProtocolTypeRouter({"http": get_asgi_application(), "websocket": sockets}),
                port=int(os.environ["PORT"]), ws="wsproto", log_level="warning")
