import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { describe, expect, test, vi } from "vitest";
import {
  connectionOwner,
  findOwner,
  isOwnProcess,
  macOsClientOf,
  windowsClientOf,
} from "../../../../src/host/platform/network/connection-owner.ts";
import { answers, fakePrograms, fakeProgramsProblem } from "../../../support/fake-programs.ts";
import { needsLinux, skipAllFor } from "../../../support/skipping.ts";
import { macOs, windows } from "../recorded-output.ts";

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

describe("netstat names the process at the other end", () => {
  skipAllFor(fakeProgramsProblem);
  const ports = { localPort: 8080, remotePort: 50_000 };

  test.each(Object.entries(macOs.connections))("on macOS %s", async (_version, text) => {
    fakePrograms({ netstat: answers("-anv -p tcp", text) });
    expect(await macOsClientOf(ports)).toBe(5200);
    expect(await macOsClientOf({ ...ports, remotePort: 5000 })).toBeUndefined();
  });

  test("on Windows", async () => {
    fakePrograms({ "netstat.exe": answers("-ano -p tcp", windows.connections) });
    expect(await windowsClientOf(ports)).toBe(5200);
  });

  test.each([macOsClientOf, windowsClientOf])("and nobody is let in if it fails", async (ask) => {
    fakePrograms({ netstat: "exit 1", "netstat.exe": "exit 1" });
    await expect(ask(ports)).rejects.toMatchObject({ code: "BAD_RUNTIME" });
  });
});

test("a process that may not be signalled is another user's", () => {
  expect([isOwnProcess(process.pid), isOwnProcess(undefined)]).toEqual([true, true]);
  using kill = vi.spyOn(process, "kill").mockImplementation(() => {
    throw Object.assign(new Error("kill EPERM"), { code: "EPERM" });
  });
  expect(isOwnProcess(5200)).toBe(false);
  expect(kill).toHaveBeenCalledWith(5200, 0);
});
