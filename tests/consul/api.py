"""Consul's HTTP API as it is on the wire: nothing is retried, followed or raised. Standard library only."""
import base64
import http.client
import json
import select
import typing

PATIENCE_SECONDS = 120


class Answer(typing.NamedTuple):
    code: int
    headers: dict  # names in lower case
    body: bytes

    @property
    def text(self):
        return self.body.decode(errors="replace")

    @property
    def json(self):
        return json.loads(self.body)

    @property
    def index(self):
        return int(self.headers["x-consul-index"])

    @property
    def good(self):
        """What a 200 holds. Anything else is a ValueError, which within wait_for means "not yet"."""
        if self.code != 200:
            raise ValueError(f"{self.code} {self.text}")
        return self.json if self.body else None


def encoded(text):
    return base64.b64encode(text.encode()).decode()


class Connection:
    """A path is what follows /v1/, unless it begins with a slash. A body that is neither bytes nor a string is sent as JSON."""

    def __init__(self, address, token=None, patience=PATIENCE_SECONDS):
        self.http, self.token = http.client.HTTPConnection(address, timeout=patience), token

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.http.close()

    def send(self, method, path, body=None, token=None, headers=None):
        if body is not None and not isinstance(body, bytes):
            body = (body if isinstance(body, str) else json.dumps(body)).encode()
        token = self.token if token is None else token
        self.http.request(method, path if path.startswith("/") else f"/v1/{path}", body,
                          {**({"X-Consul-Token": token} if token else {}), **(headers or {})})
        return self

    def answered(self, seconds=0):
        poller = select.poll()
        poller.register(self.http.sock, select.POLLIN)
        return bool(poller.poll(seconds * 1000))

    def receive(self):
        answer = self.http.getresponse()
        return Answer(answer.status, {name.lower(): value for name, value in answer.getheaders()}, answer.read())

    def call(self, *request, **how):
        return self.send(*request, **how).receive()
