"""Redis, etcd or PostgreSQL, with a client that adds numbers to a set and reads them back. Do they survive a power failure?

    coterie testnet test --model set --faults power --program 'python3 databases.py redis --appendfsync no'
    coterie testnet test --model set --faults power --program 'python3 databases.py redis --appendfsync always'
    coterie testnet test --model set --faults power --program 'python3 databases.py etcd'
    coterie testnet test --model set --faults power --program 'python3 databases.py postgres'

The first one fails. Further arguments go to the server. etcd runs on every node, and the others on node 0. Every node has a client.
"""

import glob
import json
import os
import random
import subprocess
import sys
import time
from base64 import b64decode, b64encode
from http.client import HTTPConnection, HTTPException

INDEX = int(os.environ["COTERIE_INDEX"])
ADDRESSES = os.environ["COTERIE_ADDRESSES"].split(",")
FOLDER = os.environ["COTERIE_FOLDER"]
TIMEOUT = 2
os.environ["PATH"] = ":".join([*glob.glob("/usr/lib/postgresql/*/bin"), os.environ["PATH"]])  # where Debian has it


def run(*words):
    return subprocess.check_output(words, text=True, timeout=TIMEOUT).split()


class Redis:
    serves_here = INDEX == 0

    def server(self):
        return ["redis-server", "--bind", ADDRESSES[0], "--protected-mode", "no", "--dir", FOLDER, "--appendonly", "yes"]

    def add(self, number):
        run("redis-cli", "-e", "-h", ADDRESSES[0], "sadd", "numbers", number)

    def read(self):
        return run("redis-cli", "-e", "-h", ADDRESSES[0], "smembers", "numbers")


class Etcd:
    serves_here = True

    def server(self):
        clients, peers = (f"http://{ADDRESSES[INDEX]}:{port}" for port in (2379, 2380))
        cluster = ",".join(f"n{index}=http://{address}:2380" for index, address in enumerate(ADDRESSES))
        return [
            *("etcd", "--name", f"n{INDEX}", "--data-dir", FOLDER, "--initial-cluster", cluster),
            *("--listen-client-urls", clients, "--advertise-client-urls", clients),
            *("--listen-peer-urls", peers, "--initial-advertise-peer-urls", peers),
        ]

    def call(self, method, **fields):
        connection = HTTPConnection(ADDRESSES[INDEX], 2379, timeout=TIMEOUT)
        body = {name: b64encode(text.encode()).decode() for name, text in fields.items()}
        connection.request("POST", f"/v3/kv/{method}", json.dumps(body))
        with connection.getresponse() as response:
            if response.status != 200:
                raise HTTPException(response.status)
            return json.load(response)

    def add(self, number):
        self.call("put", key=number)

    def read(self):
        return [b64decode(pair["key"]) for pair in self.call("range", key="\0", range_end="\0").get("kvs", [])]


class Postgres:
    serves_here = INDEX == 0

    def server(self):
        data = os.path.join(FOLDER, "data")
        if not os.path.exists(data):
            subprocess.run(["initdb", "--username", "postgres", "--auth", "trust", "-D", data], check=True)
            subprocess.run(["postgres", "--single", "-D", data, "postgres"], input=b"create table numbers (n bigint)", check=True)
            with open(os.path.join(data, "pg_hba.conf"), "a") as rules:
                print("host all all samenet trust", file=rules, flush=True)
                os.fsync(rules)  # the configuration has to survive too
        return ["postgres", "-D", data, "-h", ADDRESSES[0], "-k", ""]

    def sql(self, statement):
        return run("psql", "-qAtX", "-h", ADDRESSES[0], "-U", "postgres", "-c", statement)

    def add(self, number):
        self.sql(f"insert into numbers values ({number})")

    def read(self):
        return self.sql("select n from numbers")


def record(kind, f, value):
    with open(os.environ["COTERIE_HISTORY"], "a") as history:
        history.write(json.dumps({"process": INDEX, "type": kind, "f": f, "value": value}) + "\n")


def operate(f, value, action):
    record("invoke", f, value)
    try:
        answer = action()
    except (OSError, HTTPException, subprocess.SubprocessError):
        record("info", f, value)
    else:
        record("ok", f, [int(number) for number in answer] if f == "read" else value)


DATABASES = {"redis": Redis, "etcd": Etcd, "postgres": Postgres}
if len(sys.argv) < 2 or sys.argv[1] not in DATABASES:
    sys.exit("usage: databases.py redis|etcd|postgres [SERVER OPTIONS]")
database = DATABASES[sys.argv[1]]()
if database.serves_here:
    command = database.server() + sys.argv[2:]
    if os.fork() != 0:  # the server takes this process's place, so that the test notices if it exits
        os.execvp(command[0], command)
while True:
    operate("read", None, database.read)
    for _ in range(3):  # reads return the whole set, so many of them make the check slow
        added = random.getrandbits(48)
        operate("add", added, lambda: database.add(str(added)))
        time.sleep(0.5)
