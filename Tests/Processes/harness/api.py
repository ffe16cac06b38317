"""api.py: the messages of etcd's API in Python, independent of our Swift code.

protoc reads our .proto files, and Google's library encodes and decodes the messages. Using our own encoder on both
sides would hide its bugs. Calls send and return raw bytes, which a test can decode.

    from harness.api import pb, METHODS
    request = pb.RangeRequest(key=b"a", limit=3)
    reply = pb.RangeResponse.FromString(channel.unary_unary(METHODS["Range"].path)(request.SerializeToString()))
"""

import os
import subprocess

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

from harness.servers import CHECKOUT

# Compile the .proto files in the first two directories. The third is only searched for imports.
_directories = [
    os.path.join(CHECKOUT, "Sources/Wire", part, "Protos") for part in ("EtcdAPI", "RaftMessages", "Protobuf")
]
_files = sorted(name for directory in _directories[:2] for name in os.listdir(directory) if name.endswith(".proto"))
_descriptors = descriptor_pb2.FileDescriptorSet.FromString(
    subprocess.run(
        ["protoc", "--include_imports", "--descriptor_set_out=/dev/stdout"]
        + ["-I" + directory for directory in _directories]
        + _files,
        cwd=_directories[0],
        stdout=subprocess.PIPE,
        check=True,
    ).stdout
)
_pool = descriptor_pool.DescriptorPool()
for _file in _descriptors.file:
    _pool.Add(_file)


class Messages:
    """`pb.RangeRequest` is the class of that message, whatever package it is in."""

    def __getattr__(self, name):
        for package in ("etcdserverpb", "mvccpb", "authpb", "membershippb", "v3lockpb", "v3electionpb", "raftpb"):
            try:
                message_class = message_factory.GetMessageClass(_pool.FindMessageTypeByName(f"{package}.{name}"))
            except KeyError:
                continue
            # Cache the class, so that later lookups bypass __getattr__.
            setattr(self, name, message_class)
            return message_class
        raise AttributeError(name)


pb = Messages()


class Method:
    """An RPC method: its path and its message types."""

    def __init__(self, service, descriptor):
        self.name = descriptor.name
        self.path = f"/{service.full_name}/{descriptor.name}"
        self.request = message_factory.GetMessageClass(descriptor.input_type)
        self.response = message_factory.GetMessageClass(descriptor.output_type)
        self.streams = (descriptor.client_streaming, descriptor.server_streaming)


#: Every RPC method by its short name, such as "Range".
METHODS = {}
for _name in (
    "etcdserverpb.KV",
    "etcdserverpb.Watch",
    "etcdserverpb.Lease",
    "etcdserverpb.Cluster",
    "etcdserverpb.Maintenance",
    "etcdserverpb.Auth",
    "v3lockpb.Lock",
    "v3electionpb.Election",
):
    _service = _pool.FindServiceByName(_name)
    for _method in _service.methods:
        METHODS[_method.name] = Method(_service, _method)


def prefix_end(key):
    """The first key after all keys with this prefix. If there is none, returns a zero byte, which means unbounded."""
    key = bytearray(key)
    while key and key[-1] == 0xFF:
        key.pop()
    if not key:
        return b"\0"
    key[-1] += 1
    return bytes(key)


def shorten(message):
    """Replaces each long value in a message with its first bytes and its length."""
    for field, value in message.ListFields():
        if field.message_type:
            for part in value if field.is_repeated else [value]:
                shorten(part)
        elif field.type == field.TYPE_BYTES and not field.is_repeated and len(value) > 80:
            setattr(message, field.name, value[:16] + b"... %d bytes" % len(value))


def show(message, width=2000):
    """Formats a message on one line, with long values shortened."""
    from google.protobuf import text_format

    short = type(message)()
    short.CopyFrom(message)
    shorten(short)
    text = text_format.MessageToString(short, as_one_line=True)
    return text if len(text) <= width else f"{text[:width]}... ({len(text)} characters)"
