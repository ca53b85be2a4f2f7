import { randomInt } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:net";

/** A free port on loopback. It is below the ephemeral range, so no dial takes it meanwhile. */
export async function freePort(attempts = 20): Promise<number> {
  const port = randomInt(10_000, 17_000);
  const server = createServer().listen(port, "127.0.0.1");
  try {
    await once(server, "listening");
  } catch (error) {
    if (attempts > 1) return freePort(attempts - 1);
    throw error;
  }
  await once(server.close(), "close");
  return port;
}
