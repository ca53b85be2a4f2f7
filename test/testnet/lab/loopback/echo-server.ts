/** Answers everything with itself, and prints it. */
import { createServer } from "node:net";

createServer((socket) => {
  socket.on("error", () => undefined);
  socket.on("data", (data) => {
    console.log(String(data));
    socket.write(data);
  });
}).listen(Number(process.argv[2]), process.env["COTERIE_ADDRESS"]);
