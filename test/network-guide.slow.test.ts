/** Runs the commands of "How the network works" as printed, and checks what the guide says about them. */
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { expect, test } from "vitest";
import { root } from "../harness/daemon-process.ts";
import { needsUnix } from "./support/skipping.ts";
import { temporaryFolder } from "./support/temporary-folder.ts";
import { launcher, outcomeOf, patient, Testnet } from "./support/testnet.ts";

/** What each run of a command prints, in order. */
const promised: Readonly<Record<string, readonly RegExp[]>> = {
  "3 -- members": [/(?:.*\balive\b.*\n){16}/],
  "3 -- peers --dht": [/^\d+\tnode-\d+\t.*\t2\d\d$/m],
  "3 -- peers --find node-12": [/^hop 1: asked node-\d+ \(distance 2[^]*connected to node-12/m],
  "9 -- share cat note.txt": [/^hello$/m],
  "14 -- peers --providers note.txt": [
    /^(?=[^]*provider node-5: .*by gossip)(?=[^]*provider node-9: found in the DHT)/,
  ],
  "0 -- peers --gossip": [/\tstate,members,events$/m],
  "0 -- trace colour": [/gossip/],
  "0 -- members": [/(?:\bfailed\b[^]*){8}/],
  "0,8 -- kv get colour": [/^(?=[^]*node-0\W+red)(?=[^]*node-8\W+blue)/, /blue[^]*blue/],
  "8 -- trace colour": [/reconciliation/],
  "0,8 -- counter get visits": [/\b5\n.*\b5\n/],
  "0 -- explain colour": [/^register\t.*\nlost register\t.*\tred\n$/],
};

/** These show what happens in the background, and people are slower than this test. */
const repeatable = /-- (?:members|peers --providers|peers --gossip)/;

test("the tour of the network works as printed", patient, async () => {
  needsUnix("sh");
  const folder = temporaryFolder();
  const testnet = new Testnet(join(folder, "coterie-testnet"));
  const guide = readFileSync(join(root, "docs/guides/how-the-network-works.md"), "utf8");
  const blocks = [...guide.matchAll(/^```sh\n(.*?)^```/gms)];
  const coterie = `coterie() { '${process.execPath}' '${launcher}' "$@"; }\n`;
  const path = [dirname(process.execPath), process.env["PATH"]].join(delimiter);
  const options = { cwd: folder, env: { PATH: path, HOME: folder } };
  const run = async (command: string): Promise<string> => {
    const { code, out, err } = await outcomeOf(spawn("sh", ["-c", coterie + command], options));
    expect(code, `${command}: ${out}${err}`).toBe(0);
    return out;
  };
  const unmet = new Map(Object.entries(promised).map(([words, all]) => [words, [...all]]));
  for (const command of blocks.flatMap(([, text = ""]) => text.trimEnd().split("\n"))) {
    const wanted = unmet.get(command.replace("coterie testnet exec ", ""))?.shift() ?? "";
    if (repeatable.test(command))
      await expect.poll(() => run(command), { timeout: 90_000, interval: 1_000 }).toMatch(wanted);
    else expect(await run(command), command).toMatch(wanted);
  }
  expect([...unmet.values()].flat()).toEqual([]);
  expect(testnet.processes()).toEqual([]);
});
