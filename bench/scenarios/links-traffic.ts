/** A program under test for `links.ts`: a server that echoes on one port and drops on another, or, with an address, its client. */
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { percentile } from "../../src/core/percentile.ts";

const [echoPort, dropPort] = [7_000, 7_001];
const pings = 300;
const streamMs = 3_000;

const [address] = process.argv.slice(2);
if (address === undefined) {
  createServer((socket) => socket.pipe(socket)).listen(echoPort);
  createServer((socket) => socket.resume()).listen(dropPort);
} else {
  const echo = connect({ host: address, port: echoPort, noDelay: true });
  const times: number[] = [];
  for (let ping = 0; ping < pings; ping++) {
    const sentMs = performance.now();
    echo.write("ping");
    await once(echo, "data");
    times.push(performance.now() - sentMs);
  }
  echo.end();
  const stream = connect({ host: address, port: dropPort });
  await once(stream, "connect");
  const startedMs = performance.now();
  const chunk = Buffer.alloc(64 * 1024);
  while (performance.now() - startedMs < streamMs) {
    if (!stream.write(chunk)) await once(stream, "drain");
  }
  const megabits = (8 * (stream.bytesWritten - stream.writableLength)) / 1e6;
  const mbitPerSecond = megabits / ((performance.now() - startedMs) / 1_000);
  stream.destroy();
  const [medianMs, p99Ms] = [percentile(times, 50), percentile(times, 99)];
  process.stdout.write(`${JSON.stringify({ medianMs, p99Ms, mbitPerSecond })}\n`);
}
