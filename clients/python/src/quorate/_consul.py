"""Adapts requests to the members' Consul ports, which serve the catalog of services."""
import gzip
import json
import zlib
from collections.abc import Mapping, Sequence

from ._cluster import Cluster, Request
from ._errors import Code
from ._http import AttemptFailed, Connection, Endpoint
from ._session import boot_time
from ._values import Json

PROBE_PATH = "health/checks/consul"  # This read needs a majority, and its answer is short.
# The statuses with which a Consul port refuses a request. It redirects a path that has a name such as "..".
CODES = {301: Code.INVALID_ARGUMENT, 400: Code.INVALID_ARGUMENT, 401: Code.UNAUTHENTICATED, 403: Code.PERMISSION_DENIED, 429: Code.RESOURCE_EXHAUSTED}


class ConsulCluster(Cluster):
    """One process's access to the Consul ports, with connections of their own.

    A response has the decoded "body", its "index", and "sent_at", which is the boot_time() of the successful attempt.
    """

    def __init__(self, endpoints: Sequence[Endpoint], token: str, timeout: float) -> None:
        super().__init__(endpoints, "", timeout, {})
        self._headers = {"Accept-Encoding": "gzip", **({"X-Consul-Token": token} if token else {})}

    async def _probe(self, connection: Connection) -> None:
        await self._exchange(connection, Request(PROBE_PATH, {}, method="GET"), {})

    async def _exchange(self, connection: Connection, request: Request, tokens: Mapping[str, str]) -> Json:
        sent_at = boot_time()
        connection.send(request.method, "/v1/" + request.path, request.body or None, self._headers)
        status, headers, body = await connection.receive_response()

        try:
            if headers.get("content-encoding") == "gzip":
                body = gzip.decompress(body)
            if status == 200:
                return {"body": json.loads(body), "index": int(headers.get("x-consul-index", 0)), "sent_at": sent_at}
        except (OSError, EOFError, ValueError, zlib.error) as error:
            raise AttemptFailed(Code.UNAVAILABLE, f"{connection.endpoint.address} sent a damaged answer: {error}", True) from error

        failure = connection.http_error(body)
        raise AttemptFailed(CODES[status], failure.message, False) if status in CODES else failure
