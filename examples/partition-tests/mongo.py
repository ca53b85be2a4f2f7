"""A MongoDB replica set, and a client on every node that adds numbers to a set and reads them back. It needs mongod and pymongo.

    coterie testnet test --program 'python3 mongo.py 1' --model set
    coterie testnet test --program 'python3 mongo.py majority' --model set --leader 'python3 mongo.py leader'

The argument is the write concern. With 1, a failover rolls back acknowledged writes.
"""

import json
import os
import random
import sys
import time

import pymongo
from pymongo.errors import PyMongoError

ADDRESSES = os.environ["COTERIE_ADDRESSES"].split(",")
if sys.argv[1:] not in (["1"], ["majority"], ["leader"]):
    sys.exit("usage: mongo.py 1|majority|leader")
if sys.argv[1] == "leader":
    print(pymongo.MongoClient(ADDRESSES, replicaSet="main", timeoutMS=3000).admin.command("hello")["primary"])
    sys.exit()

ADDRESS = os.environ["COTERIE_ADDRESS"]
if os.fork() != 0:  # the server takes this process's place, so that the test notices if it exits
    data = ["--dbpath", os.environ["COTERIE_FOLDER"], "--oplogSize", "50", "--wiredTigerCacheSizeGB", "0.25"]
    os.execvp("mongod", ["mongod", "--replSet", "main", "--bind_ip", ADDRESS, "--nounixsocket", "--quiet", *data])

while ADDRESS == ADDRESSES[0]:
    try:
        admin = pymongo.MongoClient(ADDRESS, directConnection=True).admin
        if "setName" not in admin.command("hello"):
            admin.command("replSetInitiate", {"_id": "main", "members": [{"_id": at, "host": host} for at, host in enumerate(ADDRESSES)]})
        break
    except PyMongoError:
        time.sleep(0.5)

concerns = {"w": 1} if sys.argv[1] == "1" else {"w": "majority", "readConcernLevel": "linearizable"}
sets = pymongo.MongoClient(ADDRESSES, replicaSet="main", timeoutMS=2000, heartbeatFrequencyMS=2000, **concerns).test.sets


def record(kind, f, value):
    with open(os.environ["COTERIE_HISTORY"], "a") as history:
        history.write(json.dumps({"process": os.environ["COTERIE_INDEX"], "type": kind, "f": f, "value": value}) + "\n")


def operate(f, value, action):
    record("invoke", f, value)
    try:
        answer = action()
    except PyMongoError:
        record("info", f, value)
    else:
        record("ok", f, answer if f == "read" else value)


while True:
    # The set is one document, since MongoDB's linearizable reads cover only one.
    operate("read", None, lambda: (sets.find_one({"_id": 0}) or {"numbers": []})["numbers"])
    for _ in range(3):
        added = random.getrandbits(48)
        operate("add", added, lambda: sets.update_one({"_id": 0}, {"$addToSet": {"numbers": added}}, upsert=True))
        time.sleep(0.5)
