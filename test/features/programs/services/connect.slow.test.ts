import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { coterie } from "../../../../harness/coterie-command.ts";
import { daemonOfTest } from "../../../support/daemon-of-test.ts";
import { programIn, root } from "../../../../harness/daemon-process.ts";
import { needsUnix } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { echo, tcpProgram } from "./fixture.ts";

test("service connect ends each direction on its own, and fails if the connection is reset", async () => {
  needsUnix("special files");
  const { client, info } = await daemonOfTest({
    dataDir: temporaryFolder(),
    words: ["--name", "NAS"],
  });
  const expose = async (name: string, serve: typeof echo) => {
    const program = await tcpProgram(serve);
    await client.request("PUT /v1/services/{name}/exposure", {
      name,
      json: { tcp: program.address, allow: ["all"] },
    });
    return program.seen;
  };
  await expose("echo", echo);
  const input = randomBytes(3_000_000);
  const echoed = await coterie(["service", "connect", "echo@nas.coterie"], { ...info, input });
  expect([echoed.code, echoed.err, echoed.stdout.equals(input)]).toEqual([0, "", true]);

  const seen = await expose("sink", (socket) => void socket.end("go on"));
  const child = spawn(process.execPath, [
    programIn(root),
    "service",
    "connect",
    "sink",
    "--data-dir",
    info.dataDir,
  ]);
  onTestFinished(() => void child.kill());
  expect(await text(child.stdout)).toBe("go on");
  child.stdin.end("late");
  expect(await once(child, "exit")).toEqual([0, null]);
  await expect.poll(() => seen.bytes).toBe(4);

  await expose("reset", (socket) => void socket.once("data", () => socket.resetAndDestroy()));
  expect((await coterie(["service", "connect", "reset"], { ...info, input })).code).toBeGreaterThan(
    0,
  );
  expect((await coterie(["service", "connect", "shh@nas"], info)).err).toContain(
    'NAS does not provide "shh"',
  );
  expect(await coterie(["service", "forward", "shh", "--listen", "0"], info)).toMatchObject({
    code: 0,
    err: expect.stringContaining("warning: service shh cannot be used: no member provides"),
  });
});
