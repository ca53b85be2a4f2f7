/** `listen` or `connect`: sends one byte a second to the other process, and answers its bytes. */
import { connect, createServer, type Socket } from "node:net";

const port = 25_300;
const [ping, answer] = [Uint8Array.of(0), Uint8Array.of(1)];

function probe(socket: Socket): void {
  setInterval(() => socket.write(ping), 1_000);
  socket.on("data", (bytes: Buffer) => bytes.includes(0) && socket.write(answer));
}

if (process.argv[2] === "listen") createServer(probe).listen(port, "127.0.0.1");
else setTimeout(() => probe(connect(port, "127.0.0.1")), 1_500);
