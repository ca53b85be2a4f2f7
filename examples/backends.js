/**
 * Keeps a load balancer's list of backends: one line with the name of each web server that is not known to be down.
 *
 *     while :; do coterie members --watch --json --tag role=web | node backends.js backends.txt; sleep 1; done
 */
import { renameSync, writeFileSync } from "node:fs";
import { createInterface } from "node:readline";

const [path] = process.argv.slice(2);
const backends = new Map();

function save() {
  const names = [...backends.values()].toSorted((a, b) => a.localeCompare(b));
  writeFileSync(`${path}.new`, names.map((name) => `${name}\n`).join(""));
  renameSync(`${path}.new`, path);
}

// The watch begins with the members that match, and prints nothing if there are none.
let saving = setTimeout(save, 5_000);

for await (const line of createInterface(process.stdin)) {
  const { peerId, name, status } = JSON.parse(line);
  if (status === "alive" || status === "suspect") backends.set(peerId, name);
  else backends.delete(peerId);
  // The delay keeps a restart from publishing half of the list.
  clearTimeout(saving);
  saving = setTimeout(save, 200);
}
// The daemon is down, so the last list stays.
clearTimeout(saving);
