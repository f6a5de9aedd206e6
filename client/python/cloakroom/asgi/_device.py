"""Device binding in ASGI messages, for Starlette and for Channels."""

from .._binding import DeviceCheck
from .._cookies import made_private
from .._wire import Awaiting, Plan, Sender, T
from ._cookie import decoded, encoded, header
from ._sockets import Message, Scope, Send


async def _run(room: Sender, plan: Plan[T]) -> T:
    return await Awaiting(room.client, room.namespace)._run(plan)


async def answer_proof(device: DeviceCheck | None, room: Sender, scope: Scope, send: Send) -> bool:
    """Returns False if the request is for the application."""
    if not device or not device.is_proof(scope.get("method"), scope["path"]):
        return False
    status, headers, body = await _run(room, device.answer(
        lambda name: header(scope, name.encode()),
        scope.get("query_string", b"").decode("latin-1")))
    await send({"type": "http.response.start", "status": status, "headers": encoded(headers)})
    await send({"type": "http.response.body", "body": body})
    return True


async def with_device_headers(device: DeviceCheck | None, room: Sender, start: Message) -> Message:
    if device and (added := await _run(room, device.headers())):
        return {**start, "headers": encoded(made_private([*decoded(start), *added]))}
    return start
