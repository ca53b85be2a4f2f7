/** The daemon tells systemd when it is ready and when it stops, on a real datagram socket. Node cannot open one, but Python can. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { expect, onTestFinished, test } from "vitest";
import { removeStopRecord, stopRecordBytesMin } from "../../src/host/store/clean-stop.ts";
import { openStore } from "../../src/host/store/store.ts";
import { metaKey } from "../../src/state/storage/tables.ts";
import { coterie } from "../../harness/coterie-command.ts";
import { launchDaemon } from "../../harness/daemon-process.ts";
import { needsProgram } from "../support/skipping.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const receiver = `import socket, sys
receiving = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
receiving.bind(sys.argv[1])
print("listening", flush=True)
while True:
    print(receiving.recv(4096).decode(), flush=True)
`;

test("systemd learns that the daemon is ready, also after a restart, and that it stops", async (context) => {
  for (const program of ["python3", "systemd-notify"]) needsProgram(context, program);
  const folder = temporaryFolder();
  const socket = join(folder, "notify");
  const python = spawn("python3", ["-c", receiver, socket], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  onTestFinished(async () => {
    const ended = once(python, "close");
    python.kill("SIGKILL");
    await ended;
  });
  const lines = createInterface({ input: python.stdout })[Symbol.asyncIterator]();
  const nextState = async (): Promise<string | undefined> => {
    for (;;) {
      const { value, done } = await lines.next();
      if (done) return undefined;
      if (value !== "BARRIER=1") return value; // of systemd-notify, which waits until it was read
    }
  };
  expect(await nextState()).toBe("listening");

  const through = ["env", `NOTIFY_SOCKET=${socket}`];
  const daemon = await launchDaemon({ dataDir: join(folder, "node"), through });
  onTestFinished(() => daemon.kill());
  expect(await nextState()).toBe("READY=1");
  // a restart is no stop, after which systemd would end the process
  const place = { dataDir: daemon.info.dataDir, endsWithinMs: 90_000 };
  expect(await coterie(["restart"], place)).toMatchObject({ code: 0 });
  expect(await nextState()).toBe("READY=1");
  daemon.signal("SIGTERM");
  expect(await nextState()).toBe("STOPPING=1");
  expect(await daemon.ended).toEqual({ code: 0, signal: null });

  // A large store without a seal is verified, for which the daemon asks for more time.
  const storeFolder = join(place.dataDir, "store");
  const store = openStore(storeFolder);
  store.transaction((tx) => tx.put(metaKey("padding"), Buffer.alloc(stopRecordBytesMin)));
  await store.close();
  removeStopRecord(storeFolder);
  const verified = await launchDaemon({ dataDir: place.dataDir, through });
  onTestFinished(() => verified.kill());
  expect(await nextState()).toBe("EXTEND_TIMEOUT_USEC=332000000");
});
