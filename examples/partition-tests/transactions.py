"""PostgreSQL 15 or later, with clients whose transactions read lists and append to them. What does an isolation level guarantee?

    coterie testnet test --model txn-list-append --consistency-models snapshot-isolation --program 'python3 transactions.py repeatable read'
    coterie testnet test --model txn-list-append --consistency-models serializable --program 'python3 transactions.py repeatable read'

The second one fails, because `repeatable read` allows write skew. The server runs on node 0, and every node has a client.
"""

import glob
import json
import os
import random
import subprocess
import sys
import time

INDEX = int(os.environ["COTERIE_INDEX"])
SERVER = os.environ["COTERIE_ADDRESSES"].split(",")[0]
LEVEL = " ".join(sys.argv[1:])
os.environ["PATH"] = ":".join([*glob.glob("/usr/lib/postgresql/*/bin"), os.environ["PATH"]])  # where Debian has it


def start_server():
    data = os.path.join(os.environ["COTERIE_FOLDER"], "data")
    if not os.path.exists(data):
        subprocess.run(["initdb", "--username", "postgres", "--auth", "trust", "-D", data], check=True)
        table = b"create table lists (key bigint primary key, list jsonb)"
        subprocess.run(["postgres", "--single", "-D", data, "postgres"], input=table, check=True)
        with open(os.path.join(data, "pg_hba.conf"), "a") as rules:
            print("host all all samenet trust", file=rules, flush=True)
            os.fsync(rules)
    if os.fork() != 0:  # the server takes this process's place, so that the test notices if it exits
        os.execvp("postgres", ["postgres", "-D", data, "-h", SERVER, "-k", ""])


def random_step():
    # A few keys at a time make transactions conflict, and new keys keep the lists short.
    key = int(time.time()) // 5 * 3 + random.randrange(3)
    return ["r", key, None] if random.random() < 0.5 else ["append", key, random.getrandbits(48)]


def statement(f, key, value):
    if f == "r":
        return f"select coalesce((select list from lists where key = {key}), '[]')"
    return f"insert into lists values ({key}, '[{value}]') on conflict (key) do update set list = lists.list || excluded.list"


def record(kind, steps):
    with open(os.environ["COTERIE_HISTORY"], "a") as history:
        history.write(json.dumps({"process": INDEX, "type": kind, "f": "txn", "value": steps}) + "\n")


def transact(steps):
    # The pauses let transactions overlap. All statements travel together, so that a partition leaves no locks behind.
    body = "; do 'begin perform pg_sleep(0.02); end'; ".join(statement(*step) for step in steps)
    command = ["psql", "-qAtX", "-v", "VERBOSITY=sqlstate", "-h", SERVER, "-U", "postgres", "-c"]
    record("invoke", steps)
    try:
        done = subprocess.run([*command, f"begin isolation level {LEVEL}; {body}; commit"], capture_output=True, text=True, timeout=2)
    except subprocess.TimeoutExpired:
        return record("info", steps)
    if done.returncode != 0:
        # Errors of class 40 say that the transaction was rolled back. After any other error, it may have committed.
        return record("fail" if "ERROR:  40" in done.stderr else "info", steps)
    lists = map(json.loads, done.stdout.splitlines())
    record("ok", [[f, key, next(lists) if f == "r" else value] for f, key, value in steps])


if LEVEL not in ("read committed", "repeatable read", "serializable"):
    sys.exit("usage: transactions.py read committed | repeatable read | serializable")
if INDEX == 0:
    start_server()
while True:
    transact([random_step() for _ in range(random.randint(2, 4))])
    time.sleep(0.02)
