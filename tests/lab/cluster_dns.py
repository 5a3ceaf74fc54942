"""Stands in for CoreDNS, for which there is no package. It answers for Services and their pods, with A records only."""
import json
import re
import socket
import socketserver
import struct
import threading
import urllib.request

API_PROXY_PORT = 8001  # Of `kubectl proxy`.
HEADER_BYTES = 12
TYPE_A = 1
FOUND, NOT_FOUND = 0x8580, 0x8583  # The flags of an authoritative response.
POINTER_TO_QUESTION = 0xC000 + HEADER_BYTES


def addresses_of(name):
    def get(kind):
        url = f"http://127.0.0.1:{API_PROXY_PORT}/api/v1/namespaces/{namespace}/{kind}/{service}"
        with urllib.request.urlopen(url, timeout=3) as response:
            return json.load(response)

    found = re.fullmatch(r"(?:([\w-]+)\.)?([\w-]+)\.([\w-]+)\.svc\.cluster\.local", name)
    if not found or "svc" in found.groups():
        return []

    pod, service, namespace = found.groups()
    try:
        if not pod and (address := get("services")["spec"]["clusterIP"]) != "None":
            return [address]
        endpoints = [one for subset in get("endpoints").get("subsets", []) for one in subset.get("addresses", [])]
    except OSError:
        return []
    return [one["ip"] for one in endpoints if pod in (None, one.get("hostname"))]


class Resolver(socketserver.BaseRequestHandler):
    def handle(self):
        query, server = self.request
        labels, at = [], HEADER_BYTES
        while length := query[at]:
            labels.append(query[at + 1:at + 1 + length].decode().lower())
            at += length + 1
        (kind,) = struct.unpack_from("!H", query, at + 1)
        question = query[HEADER_BYTES:at + 5]

        addresses = addresses_of(".".join(labels))
        records = [struct.pack("!HHHIH", POINTER_TO_QUESTION, TYPE_A, 1, 5, 4) + socket.inet_aton(address)
                   for address in addresses if kind == TYPE_A]
        header = query[:2] + struct.pack("!5H", FOUND if addresses else NOT_FOUND, 1, len(records), 0, 0)
        server.sendto(header + question + b"".join(records), self.client_address)


def serve(host):
    server = socketserver.ThreadingUDPServer((host, 53), Resolver)
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, daemon=True).start()
