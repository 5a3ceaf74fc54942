"""A minimal client for Consul's HTTP API. It does not retry, follow redirects or raise on an error status. Standard library only."""
import base64
import http.client
import json
import select
import typing

TIMEOUT_SECONDS = 120


class Answer(typing.NamedTuple):
    code: int
    headers: dict  # Header names are in lower case.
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
        """The decoded JSON body of a 200 response, or None if it is empty. Any other status raises ValueError, on which wait_for retries."""
        if self.code != 200:
            raise ValueError(f"{self.code} {self.text}")
        return self.json if self.body else None


def encoded(text):
    return base64.b64encode(text.encode()).decode()


class Connection:
    """One HTTP connection. Paths are relative to /v1/ unless they start with a slash. A body other than bytes or a string is sent as JSON."""

    def __init__(self, address, token=None, timeout=TIMEOUT_SECONDS, tls_context=None):
        self.token = token
        if tls_context:
            self.http = http.client.HTTPSConnection(address, timeout=timeout, context=tls_context)
        else:
            self.http = http.client.HTTPConnection(address, timeout=timeout)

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

    def call(self, *request, **options):
        return self.send(*request, **options).receive()
