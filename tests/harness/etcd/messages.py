"""Provides etcd's protobuf messages as the module `rpc`, which protoc generates from proto/ on import."""
import importlib
import pathlib
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[3]


def load_messages():
    folder = tempfile.mkdtemp(prefix="quorate-kube-")
    subprocess.run(["protoc", f"--python_out={folder}", f"-I{ROOT / 'proto'}", "etcd/kv.proto", "etcd/auth.proto", "etcd/rpc.proto"], check=True)
    # The generated modules import each other from the package `etcd`, which must take precedence over an installed package of that name.
    pathlib.Path(folder, "etcd/__init__.py").touch()
    sys.path.insert(0, folder)
    return importlib.import_module("etcd.rpc_pb2")


rpc = load_messages()
