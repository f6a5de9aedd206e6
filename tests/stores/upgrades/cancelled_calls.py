"""usage: cancelled_calls.py PORT: cancels a call of the package, and then one of the application
on the same asyncio client. After each, prints the reply to `ECHO own`."""

import asyncio
import sys

import redis.asyncio
from cloakroom import AsyncCloakroom


async def main(port):
    client, observer = (redis.asyncio.Redis(host="127.0.0.1", port=port) for _ in range(2))
    cloakroom = AsyncCloakroom(client, "shop")
    for send in (cloakroom.send, client.execute_command):
        blocked = asyncio.create_task(send("BLPOP", "queue", 0))
        while not (await observer.info("clients"))["blocked_clients"]:
            pass
        blocked.cancel()
        await asyncio.wait([blocked])
        echo = asyncio.create_task(cloakroom.send("ECHO", "own"))
        await observer.ping()  # Lets the next call take its connection.
        await observer.rpush("queue", "other")
        reply = await echo
        print(reply.decode() if isinstance(reply, bytes) else "other")


asyncio.run(main(int(sys.argv[1])))
