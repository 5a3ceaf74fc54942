"""Builds data directories in ZooKeeper's file format, for states that a real server cannot be made to produce on demand."""
import zlib

from harness.zookeeper import wire as zk
from harness.zookeeper.wire import pack

CONTAINER_OWNER = -1 << 63


def zxid(epoch, counter):
    return epoch << 32 | counter


def node(path, data=b"", at=0, version=0, created=0, owner=0, acl=-1):
    return pack("sbq", path, data, acl) + pack("qqqqiiiqq", at, at, 0, 0, version, created, 0, owner, at)


def snapshot(*nodes, sessions=()):
    body = b"".join([b"ZKSN", pack("iqi", 2, -1, len(sessions)), *(pack("qi", *session) for session in sessions), pack("i", 0),
                     *map(node, ("", "/zookeeper", "/zookeeper/quota")), *nodes, pack("s", "/")])
    return body + pack("qs", zlib.adler32(body), "/")


def created(path, counter, data=b"", acl=zk.OPEN):
    return pack("isbA?i", 1, path, data, acl, False, counter)


def deleted(path):
    return pack("is", 2, path)


def written(path, data, version):
    return pack("isbi", 5, path, data, version)


def log(first, *transactions):
    entries = [pack("qiqq", 1, 0, at, 1000) + one for at, one in enumerate(transactions, first)]
    return b"ZKLG" + pack("iq", 2, 0) + b"".join(pack("qb", zlib.adler32(entry), entry) + b"B" for entry in entries)


def directory(path, files, myid=None, epoch=None, accepted=None):
    (path / "version-2").mkdir(parents=True)
    if myid:
        (path / "myid").write_text(f"{myid}\r\n")
        files = {**files, "currentEpoch": b"%d" % epoch, "acceptedEpoch": b"%d" % (accepted or epoch)}
    for name, content in files.items():
        (path / "version-2" / name).write_bytes(content)
    return path
