"""The application of ../PROTOCOL.md in FastAPI."""

import asyncio
import os

import redis.asyncio
import uvicorn
from fastapi import Depends, FastAPI, Request, WebSocket
from fastapi.responses import JSONResponse

import cloakroom

KEYS = "cart", "lang", "flash", "count", "role", "factor", "sudo"
env = os.environ.get
client = {"asyncio": redis.asyncio, "blocking": redis}[env("STORE_CLIENT")].from_url(
    f"redis://127.0.0.1:{env('STORE_PORT')}", socket_timeout=int(env("STORE_TIMEOUT_MS")) / 1000)
bearer = bool(env("STORE_BEARER"))
lifetime = {} if env("STORE_NO_LIFETIME") else {"max_age": 14 * 86400}
app = FastAPI()
app.add_middleware(cloakroom.asgi.SessionMiddleware, client=client,
                   namespace=env("STORE_NAMESPACE"), **lifetime,
                   secret=None if env("STORE_NO_SECRET") else "of the tests",
                   bearer=bearer, bind_to_device=bearer and {"report_only": True},
                   passive=lambda scope: b"passive=1" in scope["query_string"].split(b"&"))
app.add_middleware(cloakroom.asgi.CloakroomSocketMiddleware,
                   check_every=int(env("CHECK_EVERY_MS", 10_000)) / 1000,
                   max_outage=int(env("MAX_OUTAGE_MS", 30_000)) / 1000)


class CatchingRefusals:
    """Middleware around the session's, as an application may have it."""

    def __init__(self, app):
        self.app = app

    async def __call__(self, scope, receive, send):
        try:
            await self.app(scope, receive, send)
        except (cloakroom.SessionLimit, cloakroom.Blocked, cloakroom.Revoked):
            if b"uncaught=1" in scope["query_string"]:
                raise
            await JSONResponse({}, 409)(scope, receive, send)


app.add_middleware(CatchingRefusals)


@Depends
async def gated(request: Request, gate: int = 0, early: int = 0):
    if port := gate or early:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        await reader.read()
        writer.close()
    return request.session


@app.get("/me")
async def me(session=gated):
    return {"user": session.user} | {key: session.get(key) for key in KEYS}


@app.get("/devices")
async def devices(session=gated):
    return [{"handle": each.handle, "current": each.current, **each.meta,
             "acting_as": each.acting_as}
            for each in await session.devices()]


@app.get("/listed")
async def listed(session=gated):
    return await session.devices()


@app.get("/ended")
async def ended_devices(session=gated):
    return JSONResponse(await session.ended_devices())  # Starlette's way


@app.get("/why")
async def why(session=gated):
    ended = await session.why_ended()
    detail = {"detail": ended.detail} if ended and ended.detail else {}
    return {"reason": ended and ended.reason, **detail}


@app.get("/ends")
@cloakroom.asgi.passive
async def ends(session=gated):
    return {"seconds": await session.ends_in()}


@app.get("/{action}")
async def act(action: str, key: str = "", value: str | None = None, user: str = "",
              handle: str = "", remember: int | None = None, begin: bool = False,
              reason: str | None = None, others: str = "", session=gated):
    if others == "before":
        await session.end_other_devices()
    label = f"{user}@Example.org" if env("STORE_LABEL") else None
    match action:
        case "set":
            session[key] = value
        case "unset":
            session.pop(key, None)
        case "incr":
            await session.increment("count")
        case "login":
            if begin:
                await session.begin_login()
            await session.login(user, max_age=remember, label=label)
        case "impersonate":
            await session.impersonate(user)
        case "unimpersonate":
            await session.stop_impersonating()
        case "renew":
            await session.renew()
            if key:
                session[key] = value
        case "reauth":
            await session.reauth()
            session[key] = value
        case "reset":
            await cloakroom.AsyncCloakroom(client, env("STORE_NAMESPACE")).end_all_devices(user)
            await session.login(user)
        case "update-all":
            change = {"remove": [key]} if value is None else {"set": {key: value}}
            await session.cloakroom.update_all_devices(user, **change)
        case "logout":
            await session.logout()
        case "leave":
            session["flash"] = "bye"
            await session.logout(keep_data=True)
        case "end":
            await session.end_device(handle, reason=reason)
        case "end-others":
            await session.end_other_devices(reason=reason)
        case "end-all":
            await session.end_all_devices(reason=reason)
    if others == "after":
        await session.end_other_devices()
    return {}


@app.websocket("/socket")
async def socket(websocket: WebSocket):
    await websocket.accept()
    await websocket.send_json({"user": websocket.session.user})
    async for text in websocket.iter_text():
        match text:
            case "touch":
                await websocket.scope["cloakroom.watch"].touch()
            case "write":
                websocket.session["cart"] = "socket"
                await websocket.session.save()
            case "end-others":
                await websocket.session.end_other_devices()
            case "logout":
                websocket.session.clear()
        await websocket.send_json({"user": websocket.session.user})


uvicorn.run(app, port=int(env("PORT")), ws="wsproto", log_level="warning")
