/**
 * A leader election with a bug. Node 0 leads, and node 2 takes over when it hears node 1, but not
 * node 0. They forgot that node 1 may hear both.
 *
 * Node 1 forwards the heartbeats of node 0, and node 2 counts those that it missed. With a timeout
 * instead, a busy machine would elect two leaders without any fault.
 */
import { createSocket } from "node:dgram";
import { appendFileSync } from "node:fs";

const port = 7_000;
const missedMax = 5;
const index = Number(process.env["COTERIE_INDEX"]);
const addresses = process.env["COTERIE_ADDRESSES"]!.split(",");
const socket = createSocket("udp4");
let isLeader = false;
let lastDirectBeat = Infinity;
let missed = 0;

function send(to: number, beat: number): void {
  socket.send(JSON.stringify({ from: index, beat }), port, addresses[to], () => undefined);
}

function setLeader(leads: boolean): void {
  if (leads === isLeader) return;
  isLeader = leads;
  const event = { process: index, type: leads ? "invoke" : "ok", f: "lead" };
  appendFileSync(process.env["COTERIE_HISTORY"]!, `${JSON.stringify(event)}\n`);
}

function standBy(from: number, beat: number): void {
  if (from === 0) {
    lastDirectBeat = beat;
    missed = 0;
  } else if (beat > lastDirectBeat) missed++;
  else if (beat === lastDirectBeat) send(0, beat); // Node 0 learns that all have started.
  setLeader(missed > missedMax);
}

socket.on("message", (message) => {
  const { from, beat } = JSON.parse(message.toString());
  if (index === 0) setLeader(true);
  else if (index === 1) send(2, beat);
  else standBy(from, beat);
});
socket.bind(port);

if (index === 0) {
  let beat = 0;
  setInterval(() => {
    beat++;
    send(2, beat);
    send(1, beat);
  }, 20);
}
