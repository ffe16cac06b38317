#!/usr/bin/env python3
"""Sends many requests to the JSON gateway of a real etcd and records its responses.

    record-gateway.py ETCD > gateway.json        (ETCD: the path of a 3.5 binary)

There are three kinds of requests: valid ones, invalid ones (invalid JSON, or values that do not fit their field), and
unusual ones whose result is hard to predict. The tests compare the responses, including the error messages. IDs and
revisions depend on the run.
"""

import json
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request

CLIENT = "http://127.0.0.1:31479"
PEER = "http://127.0.0.1:31480"
RANGE = "/v3/kv/range"
TXN = "/v3/kv/txn"
PUT = "/v3/kv/put"
USER_ADD = "/v3/auth/user/add"
WATCH = "/v3/watch"

REQUESTS = [
    # Valid requests. Each may depend on the ones before it.
    (PUT, '{"key":"Zm9v","value":"YmFy"}'),
    (PUT, '{"key":"Zm9v","value":"/+8=","prev_kv":true}'),
    (PUT, '{"key":"Zm9v","value":"","prevKv":true}'),
    (PUT, '{"key":"","value":"YmFy"}'),
    (PUT, '{"key":"YQ==","lease":"5"}'),
    (RANGE, '{"key":"Zm9v"}'),
    (RANGE, '{"key":"Zm9v","revision":"2"}'),
    (RANGE, '{"key":"AA==","range_end":"AA==","limit":1}'),
    (RANGE, '{"key":"AA==","rangeEnd":"AA==","sortOrder":"DESCEND","sort_target":"VALUE","keys_only":true}'),
    (RANGE, '{"key":"AA==","range_end":"AA==","count_only":true}'),
    (RANGE, '{"key":"Zm9v","revision":100}'),
    (
        TXN,
        '{"compare":[{"key":"Zm9v","modRevision":"5","target":"MOD"}],"success":[{"request_range":{"key":"Zm9v"}}],'
        '"failure":[{"requestPut":{"key":"YQ=="}},{"request_range":{"key":"YQ=="}},'
        '{"request_delete_range":{"key":"YQ==","prev_kv":true}},'
        '{"request_txn":{"compare":[{"key":"bm8=","target":"CREATE","create_revision":0}],'
        '"success":[{"request_range":{"key":"Zm9v"}}]}}]}',
    ),
    (TXN, "{}"),
    (TXN, '{"compare":[{"key":"Zm9v","result":"NOT_EQUAL","target":"VALUE","value":"YmFy"}]}'),
    ("/v3/kv/deleterange", '{"key":"Zm9v","prev_kv":true}'),
    ("/v3/kv/deleterange", '{"key":"Zm9v"}'),
    ("/v3/kv/compaction", '{"revision":3,"physical":true}'),
    ("/v3/kv/compaction", '{"revision":"3"}'),
    ("/v3/lease/grant", '{"TTL":100,"ID":77}'),
    ("/v3/lease/grant", '{"TTL":"100","ID":"77"}'),
    ("/v3/lease/timetolive", '{"ID":77,"keys":true}'),
    ("/v3/kv/lease/timetolive", '{"ID":78}'),
    ("/v3/lease/leases", ""),
    ("/v3/lease/keepalive", '{"ID":77}{"ID":"78"}\n {"ID":-1}'),
    ("/v3/lease/keepalive", '{"ID":77}{"ID":'),
    ("/v3/lease/keepalive", '{"ID":77} x'),
    ("/v3/lease/revoke", '{"ID":77}'),
    ("/v3/lease/revoke", '{"ID":77}'),
    ("/v3/cluster/member/list", "{}"),
    ("/v3/maintenance/status", "{}"),
    ("/v3/maintenance/hash", " "),
    ("/v3/maintenance/alarm", '{"action":"ACTIVATE","memberID":"5","alarm":"NOSPACE"}'),
    ("/v3/maintenance/alarm", "{}"),
    ("/v3/maintenance/alarm", '{"action":2,"memberID":5,"alarm":1}'),
    ("/v3/maintenance/defragment", "{}"),
    ("/v3/maintenance/transfer-leadership", '{"targetID":"1"}'),
    ("/v3/auth/status", "{}"),
    (USER_ADD, '{"name":"root","password":"x"}'),
    (USER_ADD, '{"name":"root","password":"x"}'),
    (USER_ADD, '{"name":"a<b>&\\u2028\\u0001\\"\\\\/\\t\\b\\f \\u00e9 \\ud83d\\ude00","password":"x"}'),
    (USER_ADD, b'{"name":"\x80z\\ud800y\\udc00\x7f\xc3\\ud83d\\u0041","password":"x"}'),
    (USER_ADD, '{"name":"tls","options":{"no_password":true}}'),
    ("/v3/auth/user/list", "{}"),
    ("/v3/auth/user/get", '{"name":"tls"}'),
    ("/v3/auth/user/get", '{"name":"nobody<>"}'),
    ("/v3/auth/role/add", '{"name":"r"}'),
    ("/v3/auth/role/grant", '{"name":"r","perm":{"permType":"READWRITE","key":"Zm9v","rangeEnd":"AA=="}}'),
    ("/v3/auth/role/grant", '{"name":"r","perm":{"permType":7,"key":"Zm9x"}}'),
    ("/v3/auth/role/grant", '{"name":"r","perm":{"permType":-1,"key":"Zm9y"}}'),
    ("/v3/auth/role/get", '{"role":"r"}'),
    ("/v3/auth/role/list", "{}"),
    ("/v3/auth/authenticate", '{"name":"root","password":"x"}'),
    ("/v3/lock/lock", '{"name":"bA=="}'),
    ("/v3/lock/unlock", "{}"),
    ("/v3/election/campaign", '{"name":"ZQ==","value":"dg=="}'),
    ("/v3/election/leader", '{"name":"ZQ=="}'),
    ("/v3/election/leader", '{"name":"YQ=="}'),
    ("/v3/election/proclaim", "{}"),
    (WATCH, '{"create_request":{"key":"AA==","range_end":"AA==","start_revision":"4","prev_kv":true}}'),
    (
        WATCH,
        '{"create_request":{"key":"YQ==","watch_id":5,"filters":["NOPUT",1,null]}}{"cancelRequest":{"watch_id":5}}'
        '{"progress_request":{}}',
    ),
    (WATCH, '{"create_request":{"key":"YQ==","start_revision":1}}'),
    (WATCH, '{"create_request":{"key":"!"}}'),
    (WATCH, '{"create_request":{"key":"Zm9v","filters":"NOPUT"}}'),
    (WATCH, '{"create_request":{"key":"Zm9v","filters":["X"]}}'),
    (WATCH, '{"create'),
    # Names, null, unknown fields, both forms of a name, repeated names.
    (PUT, '{"key":"Zm9v","prev_kv":true,"prevKv":false}'),
    (PUT, '{"key":"Zm9v","prevKv":false,"prev_kv":true}'),
    (PUT, '{"key":"Zm9v","prevKv":null,"prev_kv":true}'),
    (PUT, '{"key":"Zm9v","value":null}'),
    (RANGE, '{"key":"Zm9v","nope":{"a":[1,{"b":"}"}]}}'),
    (RANGE, '{"Key":"Zm9v"}'),
    (RANGE, '{"key":"Zm9v","key":"YQ=="}'),
    (RANGE, '{"ke\\u0079":"YQ=="}'),
    (RANGE, "null"),
    (RANGE, ""),
    (RANGE, "  \n"),
    (RANGE, '{"key":"Zm9v"} trailing'),
    (RANGE, "nullx"),
    (TXN, '{"compare":[{"key":"Zm9v","version":"1","mod_revision":"5"}]}'),
    (TXN, '{"compare":null,"success":[null]}'),
    (TXN, '{"success":[{"request_range":null}]}'),
    (TXN, '{"success":[{"request_range":{"key":"Zm9v"},"request_put":{"key":"YQ=="}}]}'),
    (TXN, '{"success":[{"request_range":{"key":5},"request_put":{"key":"YQ=="}}]}'),
    # Numbers.
    *[
        (PUT, '{"key":"Zm9v","lease":%s}' % n)
        for n in (
            '"0"',
            "0",
            "-0",
            "1.0",
            "1e0",
            '" 0"',
            '""',
            '"abc"',
            "9223372036854775807",
            "-9223372036854775808",
            "9223372036854775808",
            "null",
            '"null"',
            '"0 2"',
            '"-"',
            '"01"',
            "01",
            "-",
            '"\\u0030"',
            "true",
            '"true"',
            "[]",
            "{}",
            '"{}"',
            '"[1"',
            '"1.5"',
            '"tru"',
            '"1."',
            '"1e"',
            '"\\"0\\""',
            "+1",
            "0x1",
            '"0\\n"',
            ".5",
            '"\t0"',
        )
    ],
    (TXN, '{"compare":[{"key":"YQ==","result":"GREATER"}]}'),
    (TXN, '{"compare":[{"key":"YQ==","result":1}]}'),
    *[
        (TXN, '{"compare":[{"key":"YQ==","result":%s}]}' % n)
        for n in (
            "77",
            '"1"',
            '"NOPE"',
            '"\\u0047REATER"',
            '""',
            "null",
            "1.5",
            "true",
            "99999999999",
            "-1",
            "{}",
            '"A\\nB"',
            '"greater"',
            '"\u00e9\u2028"',
        )
    ],
    *[
        ("/v3/maintenance/alarm", '{"memberID":%s}' % n)
        for n in ("18446744073709551615", "18446744073709551616", "-1", '"-1"', "-0", "1.0")
    ],
    *[(RANGE, '{"key":"YQ==","serializable":%s}' % n) for n in ("true", "false", "null", '"true"', "1", "[]", "{}")],
    # Bytes and texts.
    *[
        (RANGE, '{"key":%s}' % n)
        for n in (
            '"Y"',
            '"YQ"',
            '"YQ="',
            '"YQ=="',
            '"YQ==YQ=="',
            '"YR=="',
            '"Zm9vYQ"',
            '"Zm9v!Q=="',
            '"Zm=v"',
            '"Zm9vYQ=x"',
            '"===="',
            '"YQ= ="',
            '"YQ=\\n="',
            '"YQ==\\n"',
            '"Zm9vZm9vYWJjZGVmZ!=="',
            '"\u00e9"',
            '"YQ==\\r\\nx"',
            '"\\r\\n"',
            '"_-8"',
            '"/+8"',
            '"Y\\nQ"',
            '"YQ=\\n"',
            '"Y="',
            '"="',
            "5",
            "true",
            "{}",
            "[256]",
            '[null,"a"]',
            "[1.5]",
            "[-1]",
            "[97]",
            "[97,null,98]",
            "[[]]",
            "nul",
        )
    ],
    *[("/v3/auth/user/get", '{"name":%s}' % n) for n in ("5", "null", "[]", "{}", "true", '"\\ud800x"')],
    (USER_ADD, '{"name":"o","password":"x","options":[]}'),
    (USER_ADD, '{"name":"o","options":5}'),
    (USER_ADD, '{"name":"o","options":"x"}'),
    (TXN, '{"compare":{}}'),
    (TXN, '{"compare":"x"}'),
    (TXN, '{"compare":[5]}'),
    (TXN, '{"compare":5}'),
    # Not JSON.
    *[
        (RANGE, n)
        for n in (
            "[]",
            "5",
            "true",
            '"x"',
            "{",
            '{"a"',
            '{"a":',
            '{"a":"b',
            '{"key":"Zm9v"',
            '{"key":"Zm9v",}',
            '{key:"Zm9v"}',
            "tru",
            "}",
            '{"a" 1}',
            '{"a":1 "b"}',
            "[1 2]",
            "[1,]",
            "[",
            "[1",
            '{"a":nul}',
            '{"a":1.}',
            '{"a":1e}',
            '{"a":1e+}',
            '{"a":-}',
            '{"a":-a}',
            '{"a":+1}',
            '{"a":00}',
            '{"a":1.2.3}',
            "{'a':1}",
            '{"a":1,"a"}',
            '{"a":[1,]}',
            "{,}",
            '{"a":}',
            '{"a":,}',
            '{"a":"\\x"}',
            '{"a":"\\u12g4"}',
            '{"a":"\\u12',
            '{"a":"\\',
            '{"a":"\x01"}',
            '{"a":\x01}',
            '{"a":\x7f}',
            '{"a":\\}',
            '{"a":\x0b}',
            '{"a":\x07}',
            '{"a":\x08}',
            '{"a":\x0c}',
            "-",
            "1.",
            "1e",
            '"',
            "\u00e9",
            '{"a":\u00e9}',
            '{"a":\u00a0}',
            "/",
            "'",
            '{"a":1/2}',
        )
    ],
    *[
        (RANGE, n)
        for n in (
            b'{"a":\x80}',
            b'{"a":\xad}',
            b'{"a":\xa0}',
            b'{"a":\xa1}',
            b'{"a":\xff}',
            b'{"a":"\x80"}',
            b"\xef\xbb\xbf{}",
        )
    ],
    (RANGE, '{"a":"\n"}'),
    (RANGE, '{"a":"\t"}'),
    (RANGE, '{"a":' + "[" * 9999 + "]" * 9999 + ',"key":"YQ=="}'),
    (RANGE, '{"a":' + "[" * 10000 + "]" * 10000 + "}"),
]


def ask(path, body):
    """Returns the request, the status, and the part of the response that arrives before the timeout."""
    text = body if isinstance(body, bytes) else body.encode()
    with tempfile.NamedTemporaryFile() as file:
        file.write(text)
        file.flush()
        result = subprocess.run(
            [
                "curl",
                "-s",
                "-N",
                "-m",
                "3" if "watch" not in path else "0.7",
                "-X",
                "POST",
                "-w",
                "\n%{http_code}",
                "--data-binary",
                "@" + file.name,
                CLIENT + path,
            ],
            stdout=subprocess.PIPE,
        ).stdout
    reply, _, status = result.rpartition(b"\n")
    row = {"path": path}
    try:
        row["body"] = text.decode()
    except UnicodeDecodeError:
        row["body_hex"] = text.hex()
    if len(text) > 5000:
        # A long sequence of brackets, which the test generates again.
        row["body"] = "%d brackets" % text.count(b"[")
    row["status"] = int(status)
    row["reply"] = reply.decode()
    return row


def main():
    with tempfile.TemporaryDirectory() as folder:
        etcd = subprocess.Popen(
            [
                sys.argv[1],
                "--data-dir",
                folder + "/data",
                "--listen-client-urls",
                CLIENT,
                "--advertise-client-urls",
                CLIENT,
                "--listen-peer-urls",
                PEER,
                "--initial-advertise-peer-urls",
                PEER,
                "--initial-cluster",
                "default=" + PEER,
                "--log-level",
                "fatal",
            ],
            stderr=subprocess.DEVNULL,
        )
        try:
            for _ in range(100):
                try:
                    urllib.request.urlopen(CLIENT + "/health")
                    break
                except OSError:
                    time.sleep(0.1)
            json.dump([ask(*request) for request in REQUESTS], sys.stdout, indent=1, ensure_ascii=True)
            print()
        finally:
            etcd.terminate()
            etcd.wait()


main()
