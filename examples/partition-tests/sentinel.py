"""Redis with Sentinel on every node, and a client that adds numbers to a set and reads them back. A failover loses acknowledged writes:

    coterie testnet test --program 'python3 sentinel.py' --model set
    coterie testnet test --program 'python3 sentinel.py' --model set --leader 'python3 sentinel.py leader'

With `sentinel.py wait`, the client counts an operation as done only when all replicas have it, and nothing is lost. It needs the Debian
packages redis-server and redis-tools.
"""

import json
import os
import random
import subprocess
import sys
import time
from collections import Counter

ADDRESSES = os.environ["COTERIE_ADDRESSES"].split(",")


def redis(host, port, *commands):
    """Sends the commands on one connection, and returns their replies."""
    words = ["redis-cli", "-2", "--json", "-h", host, "-p", str(port)]
    replies = subprocess.run(words, input="\n".join(commands), capture_output=True, text=True, timeout=2).stdout
    return [json.loads(line) for line in replies.splitlines()]  # raises ValueError for an error, which is no JSON


def master_known_to(sentinel):
    [[host, _port]] = redis(sentinel, 26379, "SENTINEL GET-MASTER-ADDR-BY-NAME main")
    return host


def start_servers(address, folder):
    """Both servers write their roles to their files, which a restart must therefore keep."""
    common = f'bind {address}\nprotected-mode no\ndir "{folder}"\n'
    role = "" if address == ADDRESSES[0] else f"replicaof {ADDRESSES[0]} 6379\n"
    files = {
        "redis.conf": f"{common}{role}appendonly yes\nappendfsync always\nrepl-diskless-sync-delay 0\n",
        "sentinel.conf": f"{common}sentinel monitor main {ADDRESSES[0]} 6379 {len(ADDRESSES) // 2 + 1}\n"
        "sentinel down-after-milliseconds main 5000\nsentinel failover-timeout main 10000\n",
    }
    for name, text in files.items():
        if not os.path.exists(f"{folder}/{name}"):
            with open(f"{folder}/{name}", "w") as file:
                print(text, file=file, flush=True)
                os.fsync(file)  # the configuration has to survive a power failure too
    subprocess.Popen(["redis-server", f"{folder}/sentinel.conf", "--sentinel"])
    if os.fork() != 0:  # the server takes this process's place, so that the test notices if it exits
        os.execvp("redis-server", ["redis-server", f"{folder}/redis.conf"])


def record(kind, f, value):
    with open(os.environ["COTERIE_HISTORY"], "a") as history:
        history.write(json.dumps({"process": os.environ["COTERIE_INDEX"], "type": kind, "f": f, "value": value}) + "\n")


def operate(f, value, command):
    replicas = len(ADDRESSES) - 1
    # WAIT covers the connection's writes, so a read needs one too.
    barrier = ["INCR barrier", f"WAIT {replicas} 1000"] if sys.argv[1:] == ["wait"] else []
    record("invoke", f, value)
    try:
        [reply, *confirmation] = redis(master_known_to(os.environ["COTERIE_ADDRESS"]), 6379, command, *barrier)
        if barrier and confirmation[1:] != [replicas]:
            raise ValueError("not all replicas have it")
    except (ValueError, subprocess.SubprocessError):
        record("info", f, value)
    else:
        record("ok", f, [int(number) for number in reply] if f == "read" else value)


if sys.argv[1:] == ["leader"]:
    print(Counter(map(master_known_to, ADDRESSES)).most_common(1)[0][0])
    sys.exit()
start_servers(os.environ["COTERIE_ADDRESS"], os.environ["COTERIE_FOLDER"])
while True:
    operate("read", None, "SMEMBERS numbers")
    for _ in range(3):
        added = random.getrandbits(48)
        operate("add", added, f"SADD numbers {added}")
        time.sleep(0.5)
