/** A program under test: answers each line with the line. */
import { createServer } from "node:net";

const port = 7_000;
const server = createServer((socket) => {
  socket.on("error", () => undefined);
  socket.pipe(socket);
});
server.listen(port, process.env["COTERIE_ADDRESS"], () => {
  console.log(`node ${process.argv[2]} of ${process.argv[3]} listens`);
});
