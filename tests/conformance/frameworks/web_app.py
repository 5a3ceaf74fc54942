"""A web application whose requests count under a lock. The client is made, and used, at import, as with gunicorn's --preload."""
import asyncio
import os
import threading

import quorate
import quorate.aio

NAME = os.environ["NAME"]
async_client = quorate.aio.Client(os.environ["ENDPOINTS"], timeout=60)
client = async_client.blocking
mutex = client.mutex(NAME)
client.get(NAME)


def lead_once():
    """The function of a recipe must be able to call the client, and to wake a request."""
    def work(turn):
        client.get(NAME)
        has_run.set()
        turn.stop.wait()
    has_run = threading.Event()
    with client.lead(f"{NAME}/{os.urandom(8).hex()}", "", work):
        has_run.wait()


def share_once():
    def work(partition, token):
        client.increment(f"{token.lock}/{partition}", fence=token)
        has_run[partition].set()
        token.stop.wait()
    has_run = [threading.Event() for _ in range(2)]
    with client.share(f"{NAME}/{os.urandom(8).hex()}", partitions=len(has_run), run=work):
        for event in has_run:
            event.wait()


def wsgi(environment, start_response):
    assert asyncio._get_running_loop() is None, "Django would refuse its queries"
    with mutex as lock:
        item = client.get(NAME)
        client.put(NAME, str(int(item.value) + 1 if item else 1), fence=lock.token)
    lead_once()
    share_once()
    start_response("200 OK", [])
    return []


async def asgi(scope, receive, send):
    async with async_client.lock(NAME) as lock:
        item = await async_client.get(NAME)
        await async_client.put(NAME, str(int(item.value) + 1 if item else 1), fence=lock.token)
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body"})
