"""Serves the application with Channels, for the socket cases."""

import os

import uvicorn
from asgiref.sync import sync_to_async
from channels.auth import AuthMiddlewareStack
from channels.generic.websocket import AsyncJsonWebsocketConsumer
from channels.routing import ProtocolTypeRouter
from django.core.asgi import get_asgi_application

from cloakroom.django import CloakroomSocketMiddleware


def write(session):
    session.load()
    session["cart"] = "socket"
    session.save()


ACTIONS = {"write": write, "end-others": lambda session: session.end_other_devices(),
           "logout": lambda session: session.flush()}


class Consumer(AsyncJsonWebsocketConsumer):
    async def connect(self):
        await self.accept()
        await self.receive("me")

    async def receive(self, text_data):
        if text_data == "touch":
            await self.scope["cloakroom.watch"].touch()
        elif text_data in ACTIONS:
            await sync_to_async(ACTIONS[text_data])(self.scope["session"])
        await self.send_json({"user": self.scope["user"].pk})


def serve():
    sockets = CloakroomSocketMiddleware(AuthMiddlewareStack(Consumer.as_asgi()),
                                        check_every=int(os.environ["CHECK_EVERY_MS"]) / 1000,
                                        max_outage=int(os.environ["MAX_OUTAGE_MS"]) / 1000)
    uvicorn.run(ProtocolTypeRouter({"http": get_asgi_application(), "websocket": sockets}),
                port=int(os.environ["PORT"]), ws="wsproto", log_level="warning")
