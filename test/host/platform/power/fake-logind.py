"""The part of logind that announces sleep, on the bus whose socket is the first argument. Prints `locked` when a delay lock is taken
and `released` when it is given back. Each line on stdin sends PrepareForSleep(true)."""

import os
import select
import socket
import struct
import sys

NAME, PATH, MANAGER = "org.freedesktop.login1", "/org/freedesktop/login1", "org.freedesktop.login1.Manager"
BUS, CALL, REPLY, SIGNAL = "org.freedesktop.DBus", 1, 2, 4
# of header fields: object path, interface, member, reply serial, destination, signature, number of file descriptors
TYPES = {1: "o", 2: "s", 3: "s", 5: "u", 6: "s", 8: "g", 9: "u"}


def pad(data, size):
    return data + b"\0" * (-len(data) % size)


def value(kind, it):
    if kind == "u":
        return struct.pack("<I", it)
    if kind == "g":
        return struct.pack("<B", len(it)) + it.encode() + b"\0"
    return struct.pack("<I", len(it)) + it.encode() + b"\0"


def send(kind, fields, body=b"", fds=()):
    global serial
    serial += 1
    array = b""
    for code, it in fields.items():
        signature = TYPES[code]
        array = pad(array, 8) + bytes([code, 1]) + signature.encode() + b"\0"
        array = (array if signature == "g" else pad(array, 4)) + value(signature, it)
    head = struct.pack("<cBBBIII", b"l", kind, 0, 1, len(body), serial, len(array)) + array
    socket.send_fds(bus, [pad(head, 8) + body], fds)


def call_bus(member, signature="", body=b""):
    send(CALL, {1: "/org/freedesktop/DBus", 2: BUS, 3: member, 6: BUS, **({8: signature} if signature else {})}, body)


def read_fields(data):
    length, at, fields = struct.unpack_from("<I", data, 12)[0], 16, {}
    while at < 16 + length:
        at += -at % 8
        code, kind = data[at], chr(data[at + 2])
        at += 4
        if kind == "g":
            size = data[at]
            fields[code] = data[at + 1 : at + 1 + size].decode()
            at += size + 2
            continue
        at += -at % 4
        number = struct.unpack_from("<I", data, at)[0]
        at += 4
        fields[code] = number if kind == "u" else data[at : at + number].decode()
        at += 0 if kind == "u" else number + 1
    return fields


serial = 0
bus = socket.socket(socket.AF_UNIX)
bus.connect(sys.argv[1])
for line in (f"\0AUTH EXTERNAL {str(os.getuid()).encode().hex()}", "NEGOTIATE_UNIX_FD"):
    bus.sendall(f"{line}\r\n".encode())
    bus.recv(4096)
bus.sendall(b"BEGIN\r\n")
call_bus("Hello")
call_bus("RequestName", "su", pad(value("s", NAME), 4) + struct.pack("<I", 0))
print("ready", flush=True)

locks, received = [], b""
while True:
    readable, _, _ = select.select([bus, sys.stdin, *locks], [], [])
    for lock in [each for each in readable if each in locks]:
        locks.remove(lock)
        print("released", flush=True)
    if sys.stdin in readable:
        if not sys.stdin.readline():
            break
        send(SIGNAL, {1: PATH, 2: MANAGER, 3: "PrepareForSleep", 8: "b"}, struct.pack("<I", 1))
    if bus not in readable:
        continue
    received += bus.recv(65536)
    while len(received) >= 16:
        body, number, header = struct.unpack_from("<III", received, 4)
        size = 16 + header + -header % 8 + body
        if len(received) < size:
            break
        fields = read_fields(received)
        kind, received = received[1], received[size:]
        if kind == CALL and fields.get(3) == "Inhibit":
            ours, theirs = os.pipe()
            send(REPLY, {5: number, 6: fields[7], 8: "h", 9: 1}, struct.pack("<I", 0), [theirs])
            os.close(theirs)
            locks.append(ours)
            print("locked", flush=True)
