import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { exitCodes } from "../../../src/core/errors.ts";
import { encodeTicket } from "../../../src/core/ticket.ts";
import { coterie, type CommandOptions } from "../../../harness/coterie-command.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
const key = (fill: number): Uint8Array => new Uint8Array(32).fill(fill);
const ticket = encodeTicket({
  network: { id: key(9), name: "far", secret: key(8), epoch: 1 },
  invitation: key(5),
  addresses: [],
});

type Outcome = { readonly error?: { readonly message: string }; readonly network?: object };

test("the daemon starts only with the right passphrase", async () => {
  const folder = temporaryFolder();
  const dataDir = join(folder, "node");
  const run = (words: string, options: CommandOptions = {}) =>
    coterie(words.split(" "), { dataDir, ...options });
  const start = async (options: CommandOptions, more = ""): Promise<Outcome> => {
    const up = `up --detach --json --no-mdns --listen /ip4/127.0.0.1/tcp/0${more}`;
    const { code, out, err } = await run(up, options);
    const isUp = code === exitCodes.ok || code === exitCodes.partial; // nobody admits it here
    if (isUp) expect((await run("down")).code).toBe(0);
    return JSON.parse(isUp ? out : err) as Outcome;
  };
  const file = join(folder, "passphrase");
  writeFileSync(file, "one\n");

  expect(await run("passphrase set", { input: "one\n" })).toMatchObject({ code: 0, err: "" });
  const missing = { code: "BAD_PASSPHRASE", message: "the keys of this node need its passphrase" };
  expect(await start({})).toMatchObject({ error: missing });
  const wrong = { code: "BAD_PASSPHRASE", message: "wrong passphrase" };
  expect(await start({ input: "two\n" })).toMatchObject({ error: wrong });
  expect(await start({ env: { COTERIE_PASSPHRASE_FILE: file } })).toMatchObject({ created: true });
  const joined = await start({ input: `one\n${ticket}\n` }, " --join");
  expect(joined).toMatchObject({ network: { name: "far" } });

  expect(await run("passphrase set", { input: "one\ntwo\n" })).toMatchObject({ code: 0, err: "" });
  const two = { env: { COTERIE_PASSPHRASE: "two" } };
  expect(await start(two)).toMatchObject({ created: false, network: { name: "far" } });
  expect(await run("passphrase remove", { input: "one" })).toMatchObject({ code: 6 });
  expect(await run("passphrase remove", two)).toMatchObject({ code: 0, err: "" });
  expect(await start({})).toMatchObject({ created: false });
});
