"""A client of a key-value store over HTTP, which writes the history for the model `register`. Start it beside your server:

    coterie testnet test --program 'python3 client.py & exec ./server' --model register
"""

import json
import os
import random
import time
from urllib.request import Request, urlopen

INDEX = int(os.environ["COTERIE_INDEX"])
# A client that stays with its own node goes on testing that node while it is cut off.
SERVER = os.environ["COTERIE_PEERS"].split(",")[INDEX]
# With several keys, a lost write is likely to be read before the next write hides the loss.
KEYS = "abcdefgh"


def record(kind, f, key, value):
    event = {"process": INDEX, "type": kind, "f": f, "key": key, "value": value}
    with open(os.environ["COTERIE_HISTORY"], "a") as history:
        history.write(json.dumps(event) + "\n")


def operate(f, key, value=None):
    record("invoke", f, key, value)
    url = f"http://{SERVER}/{key}"
    request = Request(url, json.dumps(value).encode(), method="PUT") if f == "write" else url
    try:
        with urlopen(request, timeout=1) as response:
            answer = json.load(response)
    except Exception as error:
        # Only a refused connection proves that nothing happened. After a timeout, a reset or an error 500, nobody knows.
        was_refused = isinstance(getattr(error, "reason", None), ConnectionRefusedError)
        record("fail" if was_refused else "info", f, key, value)
    else:
        record("ok", f, key, answer if f == "read" else value)


while True:
    operate("read", random.choice(KEYS))
    # With --last-reads, this file appears when the last writes should be given time to spread.
    if not os.path.exists(os.environ.get("COTERIE_STOP_WRITES", "")):
        operate("write", random.choice(KEYS), random.getrandbits(48))  # a value of its own, so that reads tell which write they saw
    time.sleep(0.1)
