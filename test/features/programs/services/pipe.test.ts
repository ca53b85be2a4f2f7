import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { abortSocket } from "../../../../src/features/programs/services/pipe.ts";

test("a socket that is aborted while it ends is closed", async () => {
  const server = createServer((accepted) => accepted.on("error", () => undefined).resume());
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
  await once(socket, "connect");
  const onClose = vi.fn();
  socket.on("close", onClose).on("error", () => undefined);
  socket.end();
  process.nextTick(() => abortSocket(socket));
  await expect.poll(() => onClose).toHaveBeenCalled();
});
