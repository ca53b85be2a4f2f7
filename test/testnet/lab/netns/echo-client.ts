/**
 * Sends a line to the server at the address again and again over one connection. Prints the time in ms until each answer, `closed` when
 * the connection breaks, and `silent` when no answer comes. Ends after `count` answers.
 */
import { connect } from "node:net";
import { createInterface } from "node:readline";

const silentMs = 700;

const [address = "", count = "1"] = process.argv.slice(2);
const socket = connect({ host: address, port: 7_000, noDelay: true });
const end = (reason: string): void => {
  console.log(reason);
  process.exit();
};
const silence = setTimeout(() => end("silent"), silentMs);
socket.on("error", () => end("closed"));
let sentMs = 0;
const send = (): void => {
  sentMs = performance.now();
  socket.write("line\n");
};
let answers = 0;
socket.on("connect", send);
createInterface({ input: socket }).on("line", () => {
  silence.refresh();
  console.log(performance.now() - sentMs);
  if (++answers === Number(count)) process.exit();
  send();
});
