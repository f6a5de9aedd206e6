"""A FastAPI application with nothing but sessions, which each request extends."""

import redis.asyncio
from fastapi import FastAPI, Request  # type: ignore[import]
from fastapi.responses import PlainTextResponse  # type: ignore[import]

from python_data import IS_CLOAKROOM, LIFETIME_S, NAMESPACE, URL, change  # type: ignore[import]

app = FastAPI()
if IS_CLOAKROOM:
    from cloakroom.asgi import SessionMiddleware
    app.add_middleware(SessionMiddleware, client=redis.asyncio.from_url(URL, socket_timeout=10),
                       namespace=NAMESPACE, max_age=LIFETIME_S, user="user_id")
else:
    import starsessions  # type: ignore[import]
    from starsessions.stores.redis import RedisStore  # type: ignore[import]
    app.add_middleware(starsessions.SessionAutoloadMiddleware)
    app.add_middleware(starsessions.SessionMiddleware, lifetime=LIFETIME_S, rolling=True,
                       store=RedisStore(connection=redis.asyncio.from_url(URL)))


@app.get("/{page}")
async def view(request: Request, page: str) -> PlainTextResponse:
    if page == "login":
        request.session["user_id"] = request.query_params["user"]
        if not IS_CLOAKROOM:  # Cloakroom replaces the id by itself.
            starsessions.regenerate_session_id(request)
    elif page == "logout":
        request.session.clear()
    elif page != "read":
        change(request.session, page, request.query_params)
    return PlainTextResponse(request.session.get("user_id", "nobody"))
