"""A replicated key-value store with bugs that can be switched on. Without one, it passes:

    coterie testnet test --program 'python3 client.py & exec python3 store.py' --model register --faults all

Name one of BUGS after `store.py` to see the test find it.

Each key is a quorum register, after Attiya, Bar-Noy and Dolev. A write learns the latest version from
a majority, and stores a higher one on a majority. A read takes the latest version of a majority, and
makes sure that a majority has it before it answers. Any two majorities share a node.
"""

import fcntl
import json
import os
import queue
import socketserver
import sys
import threading
import uuid
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler
from urllib.request import urlopen

BUGS = {
    "no-fsync": "acknowledges writes that are only in the page cache",
    "no-persistence": "keeps nothing on disk",
    "stale-lock": "cannot start while the lock file of a killed process exists",
    "local-reads": "reads without asking other nodes",
    "wrong-quorum": "rounds the size of a majority down",
    "stuck-after-heal": "never asks a node again that once failed to answer",
    "early-ack": "acknowledges a write that no majority has stored",
    "local-version": "numbers a write without asking other nodes",
}
BUG = sys.argv[1] if len(sys.argv) > 1 else None
if BUG is not None and BUG not in BUGS:
    sys.exit(f"unknown bug {BUG}; choose from {', '.join(BUGS)}")

NODES = os.environ["COTERIE_PEERS"].split(",")
OTHERS = [node for index, node in enumerate(NODES) if index != int(os.environ["COTERIE_INDEX"])]
QUORUM = len(NODES) // 2 if BUG == "wrong-quorum" else len(NODES) // 2 + 1
TIMEOUT_SECONDS = 0.5
UNWRITTEN = {"version": [0, ""], "value": None}


class NoQuorum(Exception):
    pass


class Replica:
    """This node's copy of the keys, kept in an append-only log."""

    def __init__(self, folder):
        self.mutex = threading.Lock()
        self.entries = {}
        self.lock = open(os.path.join(folder, "lock"), "x" if BUG == "stale-lock" else "w")
        fcntl.flock(self.lock, fcntl.LOCK_EX)
        self.log = open(os.path.join(folder, "log"), "a+b")
        self.replay()
        os.fsync(os.open(folder, os.O_RDONLY))

    def replay(self):
        self.log.seek(0)
        intact_bytes = 0
        for line in self.log:
            if not line.endswith(b"\n") or b"\0" in line:
                break  # A crash tore this record before it was acknowledged.
            key, entry = json.loads(line)
            self.entries[key] = entry
            intact_bytes += len(line)
        self.log.truncate(intact_bytes)
        self.flush()  # A killed process may have left its last record in the page cache.

    def flush(self):
        self.log.flush()
        if BUG != "no-fsync":
            os.fsync(self.log.fileno())

    def merge(self, key, entry):
        """Stores the entry if it is newer, and returns the latest. Merging UNWRITTEN only reads."""
        with self.mutex:
            known = self.entries.get(key, UNWRITTEN)
            if entry["version"] <= known["version"]:
                return known
            if BUG != "no-persistence":
                self.log.write(json.dumps([key, entry]).encode() + b"\n")
                self.flush()
            self.entries[key] = entry
            return entry


replica = Replica(os.environ["COTERIE_FOLDER"])
has_answered = set()
given_up = set()


def merge_on(node, key, entry):
    """Returns None if the node does not answer."""
    if node in given_up:
        return None
    try:
        with urlopen(f"http://{node}{key}", json.dumps(entry).encode(), TIMEOUT_SECONDS) as response:
            has_answered.add(node)
            return json.load(response)
    except (OSError, HTTPException, ValueError):
        if BUG == "stuck-after-heal" and node in has_answered:
            given_up.add(node)
        return None


def merge_on_quorum(key, entry):
    """Returns the entries of the first nodes that answer, this one included."""
    replies = queue.SimpleQueue()
    for node in OTHERS:
        threading.Thread(target=lambda node=node: replies.put(merge_on(node, key, entry))).start()
    answers = [replica.merge(key, entry)]
    for _ in OTHERS:
        if len(answers) < QUORUM and (reply := replies.get()) is not None:
            answers.append(reply)
    if len(answers) < QUORUM:
        raise NoQuorum()
    return answers


def latest(entries):
    return max(entries, key=lambda entry: entry["version"])


def successor(entry, value):
    return {"version": [entry["version"][0] + 1, uuid.uuid4().hex], "value": value}


def read(key):
    if BUG == "local-reads":
        return replica.merge(key, UNWRITTEN)["value"]
    answers = merge_on_quorum(key, UNWRITTEN)
    entry = latest(answers)
    if any(answer != entry for answer in answers):
        merge_on_quorum(key, entry)
    return entry["value"]


def write(key, value):
    own = replica.merge(key, UNWRITTEN)
    try:
        previous = own if BUG == "local-version" else latest(merge_on_quorum(key, UNWRITTEN))
        merge_on_quorum(key, successor(previous, value))
    except NoQuorum:
        if BUG != "early-ack":
            raise
        replica.merge(key, successor(own, value))


class Handler(BaseHTTPRequestHandler):
    """Clients use GET and PUT, and other nodes POST. The path is the key."""

    def do_GET(self):
        self.answer(lambda: read(self.path))

    def do_PUT(self):
        self.answer(lambda: write(self.path, self.body()))

    def do_POST(self):
        self.answer(lambda: replica.merge(self.path, self.body()))

    def body(self):
        return json.loads(self.rfile.read(int(self.headers["Content-Length"])))

    def answer(self, operation):
        try:
            status, result = 200, operation()
        except NoQuorum:
            status, result = 503, "no quorum"
            print(f"no quorum for {self.command} {self.path}", flush=True)
        try:
            self.send_response_only(status)
            self.end_headers()
            self.wfile.write(json.dumps(result).encode())
        except ConnectionError:
            pass  # The caller has stopped waiting.


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True
    request_queue_size = 128


Server((os.environ["COTERIE_ADDRESS"], int(os.environ["COTERIE_PORT"])), Handler).serve_forever()
