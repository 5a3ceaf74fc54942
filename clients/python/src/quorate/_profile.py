"""Reads a profile, which `quorate credentials create` prints. docs/dev/client-libraries.md defines the format."""
import os
import pathlib
import ssl
from typing import NamedTuple


class Profile(NamedTuple):
    endpoints: str
    space: str
    tls: ssl.SSLContext
    consul_endpoints: str
    consul_token: str


def read_profile(path: str | os.PathLike[str]) -> Profile:
    """Raises OSError if the file cannot be read, and ValueError if it is no profile."""
    heading = pathlib.Path(path).read_text(encoding="utf-8", errors="replace").partition("-----BEGIN")[0]
    lines = (line.partition("=") for line in heading.splitlines())
    settings = {name.strip(): value.strip() for name, _, value in lines}
    if not settings.get("endpoints"):
        raise ValueError(f"{path} is not a profile in UTF-8, because it has no line `endpoints = ...`")

    try:
        tls = ssl.create_default_context(cafile=path)
        tls.load_cert_chain(path)
    except ssl.SSLError as error:
        raise ValueError(f"the key or the certificates in the profile {path} are damaged: {error}") from error
    return Profile(settings["endpoints"], settings.get("space", ""), tls, settings.get("consul-endpoints", ""), settings.get("consul-token", ""))
