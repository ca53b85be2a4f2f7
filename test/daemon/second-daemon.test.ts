import { valueBody } from "../../src/api/client/client.ts";
import { expect, test } from "vitest";
import { quote } from "../../src/cli/next-steps.ts";
import { coterie } from "../../harness/coterie-command.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { program } from "../../harness/daemon-process.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

test("a second daemon on one data directory is refused at once, and the first is unharmed", async () => {
  const dataDir = temporaryFolder();
  const first = await daemonOfTest({ dataDir });
  const value = { kind: "text", bytes: Buffer.from("kept") } as const;
  await first.client.request("PUT /v1/kv/{ns}/{key}", {
    ns: "default",
    key: "before",
    ...valueBody(value),
  });

  const up = ["up", "--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0"];
  const second = await coterie(up, { dataDir });
  expect({ code: second.code, out: second.out }).toEqual({ code: 1, out: "" });
  const here = `node ${quote(program)} --data-dir ${dataDir}`;
  const hint = `to see it, run: ${here} status; to stop it: ${here} down; or choose another --data-dir`;
  expect(second.err).toBe(`coterie: process ${first.pid} is already using ${dataDir}; ${hint}\n`);
  const coded = await coterie([...up, "--json"], { dataDir });
  expect(coded.code).toBe(1);
  expect(JSON.parse(coded.err)).toMatchObject({ error: { code: "ALREADY_RUNNING" } });

  await first.client.request("PUT /v1/kv/{ns}/{key}", {
    ns: "default",
    key: "after",
    ...valueBody(value),
  });
  const { items } = await first.client.request("GET /v1/kv/{ns}", { ns: "default" });
  expect(items.map(({ key, value: found }) => [key, found])).toEqual([
    ["after", "kept"],
    ["before", "kept"],
  ]);
  expect(first.log().map(({ message }) => message)).toEqual(["ready"]);
});
