import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { expect, test } from "vitest";
import { connectionOwner, findOwner } from "../../src/pages/connection-owner.ts";
import { needsLinux } from "../support/skipping.ts";

const table = `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0100007F:1F90 00000000:0000 0A 00000000:00000000 00:00000000 00000000  1000        0 21 1 0 100 0 0 10 0
   1: 0100007F:1F90 0100007F:C350 01 00000000:00000000 00:00000000 00000000  1000        0 22 1 0 20 4 30 10 -1
   2: 0100007F:C350 0100007F:1F90 01 00000000:00000000 00:00000000 00000000  1001        0 23 1 0 20 4 30 10 -1
   3: 0000000000000000FFFF00000100007F:C351 0000000000000000FFFF00000100007F:1F90 01 00000000:00000000 00:00000000 00000000  1002        0 24 1 0 20 4 30 10 -1
`;

test("the owner is that of the other end, over IPv6 sockets too", () => {
  expect(findOwner(table, { localPort: 8080, remotePort: 50_000 })).toBe(1001);
  expect(findOwner(table, { localPort: 8080, remotePort: 50_001 })).toBe(1002);
  expect(findOwner(table, { localPort: 8080, remotePort: 50_002 })).toBeUndefined();
  expect(findOwner("", { localPort: 8080, remotePort: 50_000 })).toBeUndefined();
});

test("a connection of this process is ours", async (context) => {
  needsLinux(context);
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const client = connect((server.address() as AddressInfo).port, "127.0.0.1");
  const [accepted] = (await once(server, "connection")) as [Socket];
  expect(await connectionOwner(accepted)).toBe(process.getuid!());
  client.destroy();
  accepted.destroy();
  server.close();
});
