/** The real program of the last release beside the current build. */
import { join } from "node:path";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { expect, test, vi } from "vitest";
import type { Trace } from "../../src/features/network/trace/schema.ts";
import { coterie, coterieJson } from "../../harness/coterie-command.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { type DaemonProcess, root } from "../../harness/daemon-process.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { buildRelease, lastRelease } from "../../harness/releases/build.ts";
import { memberNames, untilEqual } from "./network.ts";

vi.setConfig({ testTimeout: 600_000 });

/** Once a share is removed, no record names a holder, so only the DHT leads to its pinned copy. */
async function expectFetchById(owner: DaemonProcess, reader: DaemonProcess): Promise<void> {
  for (const name of ["shared", "removed"]) {
    const add = ["share", "add", "-", "--name", name, "--copies", "1..1"];
    const share = await coterieJson<{ root: string }>(add, { ...owner.info, input: name });
    if (name === "removed") {
      for (const verb of ["pin", "rm"]) await coterieJson(["share", verb, name], owner.info);
      await untilEqual([owner, reader]);
    }
    await expect
      .poll(() => text(reader.client.streamBytes("GET /v1/files/{what}", { what: share.root })))
      .toBe(name);
  }
}

test("nodes of the last release and this build are one network", async () => {
  const [folder, old] = [temporaryFolder(), buildRelease(lastRelease)];
  const daemons: DaemonProcess[] = [];
  for (const [index, build] of [old, root, old].entries()) {
    const name = memberNames[index]!;
    const inviting = ["invite", ...(index === 1 ? ["--admin"] : [])];
    const invited =
      daemons.at(-1) && (await coterieJson<{ ticket: string }>(inviting, daemons.at(-1)!.info));
    const words = ["--name", name, ...(invited ? ["--join", invited.ticket] : [])];
    daemons.push(await daemonOfTest({ build, dataDir: join(folder, name), words }));
    await untilEqual(daemons);
  }
  await coterieJson(
    ["council", "create", "main", "--voters", memberNames.join()],
    daemons[0]!.info,
  );
  for (const { client, info } of daemons) {
    await client.request("POST /v1/counter/{ns}/{key}", {
      ns: "default",
      key: "visits",
      json: { by: "1" },
    });
    const content = Readable.from([Buffer.from(info.name)]);
    for await (const progress of client.stream("PUT /v1/shares", {
      body: content,
      query: { name: info.name },
      type: "application/octet-stream",
    }))
      void progress;
  }
  await untilEqual(daemons);
  await coterieJson(["cas", "put", "leader", "ben"], daemons[1]!.info);
  for (const { client, info } of daemons) {
    expect(
      await client.request("GET /v1/counter/{ns}/{key}", { ns: "default", key: "visits" }),
    ).toMatchObject({ value: "3" });
    for (const name of memberNames)
      expect(await text(client.streamBytes("GET /v1/files/{what}", { what: name }))).toBe(name);
    expect(await coterieJson(["cas", "get", "leader"], info)).toMatchObject({ value: "ben" });
    for (const flags of [[], ["--stale"]]) {
      expect(await coterieJson(["cas", "ls", ...flags], info)).toMatchObject({
        registers: [{ key: "leader", value: "ben" }],
      });
    }
    expect((await client.request("GET /v1/status")).counters).not.toHaveProperty([
      "peers.penalized",
    ]);
  }
  await expectFetchById(daemons[1]!, daemons[0]!);
  await coterieJson(["sync", "-n", "default", "--timeout", "30s"], daemons[1]!.info);
  for (const { info } of daemons) await coterieJson("kv put copied v --copies 1".split(" "), info);
  for (const { info } of daemons) {
    const { members } = await coterieJson<Trace>(["trace", "copied"], info);
    expect(members.map(({ reason }) => reason)).toEqual([null, null, null]);
  }
  const lines = { ...daemons[0]!.info, input: "a\nb\n" };
  await coterieJson(["log", "append", "lines", "-", "--lines"], lines);
  expect((await coterie(["log", "tail", "lines"], daemons[0]!.info)).out).toMatch(/a\n.*b\n$/);
  const file = join(folder, "backup");
  await coterieJson(["backup", file], daemons[1]!.info);
  expect(
    await coterieJson(["restore", file], { build: old, dataDir: join(folder, "back") }),
  ).toMatchObject({ name: "ben" });
});
