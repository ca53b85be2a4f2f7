/** Runs the commands of "How the network works" as printed, and checks what the guide says about them and the testnet's page. */
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import type { Page } from "playwright-core";
import { expect, test, vi } from "vitest";
import { chromiumProblem } from "../harness/chromium.ts";
import { root } from "../harness/daemon-process.ts";
import { needsUnix } from "./support/skipping.ts";
import { temporaryFolder } from "./support/temporary-folder.ts";
import { launcher, outcomeOf, Testnet } from "./support/testnet.ts";
import {
  circlesOf,
  drawn,
  expectHeadline,
  expectValues,
  openPage,
  ringOf,
  rowsOf,
  soon,
} from "./testnet/testnet-page.ts";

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

type PageCheck = (page: Page, testnet: Testnet) => Promise<void>;

const all = (value: string): string[] => Array.from({ length: 16 }, () => value);
const bySide = (left: string, right: string): string[] => all(left).fill(right, 8);
const split = "All 16 nodes are running, partitioned into 2 groups";

/** Waits until each circle is a ring of daemons: in their order, and with a connection between all neighbours. */
async function expectRings(page: Page, rings: readonly number[][]): Promise<void> {
  await vi.waitFor(async () => {
    expect(await circlesOf(page)).toEqual(rings);
    const neighbours = rings.flatMap((ring) =>
      ring.map((index, at) => [index, ring.at(at - 1)!].toSorted((a, b) => a - b).join("-")),
    );
    const links = (await drawn(page, "link")).map((link) =>
      link.replace(/ (?:mesh|connection)$/, ""),
    );
    expect(links).toEqual(expect.arrayContaining(neighbours));
  }, soon);
}

async function expectCaptions(page: Page, ...captions: string[]): Promise<void> {
  await expect.poll(() => page.locator(".path caption").allTextContents(), soon).toEqual(captions);
}

/** What the page shows after each run of a command, in order. */
const shown: Readonly<Record<string, readonly PageCheck[]>> = {
  "3 -- peers": [
    async (page, testnet) => {
      await expectHeadline(page, "All 16 nodes are running; their data is equal.");
      await expectRings(page, [ringOf(testnet)]);
    },
  ],
  "3 -- peers --find node-12": [
    async (page) => {
      await page.getByRole("radio", { name: "DHT" }).click();
      await page.getByLabel("From").selectOption("node-3");
      await page.getByLabel("Find").selectOption("node-12");
      await page.getByRole("button", { name: "Look up" }).click();
      await expect.poll(() => drawn(page, "arrow"), soon).toContain("3>12 found");
      await page.reload();
    },
  ],
  "0 -- kv put colour green": [
    async (page) => {
      await expectValues(page, "colour", all("green in green"));
      await expectCaptions(page, "green reached 16 of 16 nodes");
      expect(await drawn(page, "arrow")).toHaveLength(15);
      expect((await rowsOf(page, "path"))[0]).toBe("node-0 0 wrote it 0 ms");
    },
  ],
  "0 -- members": [
    async (page, testnet) => {
      const ring = ringOf(testnet);
      await expectRings(page, [
        ring.filter((index) => index < 8),
        ring.filter((index) => index >= 8),
      ]);
      expect((await drawn(page, "link")).join()).toContain("cut");
      await expectHeadline(page, `${split}; only Coterie's own metadata differs.`);
    },
  ],
  "0 -- kv put colour red": [
    async (page) => {
      await expectValues(page, "colour", bySide("red in red", "green in green"));
      await expectHeadline(page, `${split}; their data differs.`);
    },
  ],
  "0 -- counter add visits 2": [
    async (page) => {
      await expectValues(page, "visits", bySide("2 in purple", "not set"));
      await page.getByText("this counter is missing on 8 nodes").waitFor();
    },
  ],
  "0,8 -- kv get colour": [
    async (page) => {
      await expectValues(page, "visits", bySide("2 in purple", "3 in orange"));
      await page.getByRole("button", { name: "colour" }).click();
      await expectValues(page, "colour", bySide("red in red", "blue in blue"));
      await expectCaptions(page, "blue reached 8 of 16 nodes", "red reached 8 of 16 nodes");
      expect(await drawn(page, "arrow")).toHaveLength(14);
    },
  ],
  "8 -- trace colour": [
    async (page, testnet) => {
      // The share is compared only for as long as its second copy is kept.
      await page.getByText(/^All 16 nodes are running; .* is equal\.$/).waitFor();
      await expectRings(page, [ringOf(testnet)]);
      await expectValues(page, "colour", all("blue in blue"));
      await expectCaptions(page, "blue reached 16 of 16 nodes");
      expect((await drawn(page, "arrow")).join()).toMatch(/(?:[89]|1\d)>[0-7] anti-entropy/);
    },
  ],
  "0,8 -- counter get visits": [
    async (page) => {
      await page.getByRole("button", { name: "Follow the latest key" }).click();
      await expectValues(page, "visits", all("5 in cyan"));
      await page.getByText("Every node has the same counter.").waitFor();
      await expectCaptions(page, "The counter is 5, and its last change reached 16 of 16 nodes");
    },
  ],
  "coterie testnet down": [(page) => page.getByText("open the address that it prints").waitFor()],
};

test("the tour of the network works as printed", { timeout: 600_000 }, async (context) => {
  context.skip(chromiumProblem !== undefined, chromiumProblem);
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
  const unmet = new Map(Object.entries(promised).map(([words, each]) => [words, [...each]]));
  const unseen = new Map(Object.entries(shown).map(([words, checks]) => [words, [...checks]]));
  let page: Page | undefined;
  for (const command of blocks.flatMap(([, text = ""]) => text.trimEnd().split("\n"))) {
    const words = command.replace("coterie testnet exec ", "");
    const wanted = unmet.get(words)?.shift() ?? "";
    if (repeatable.test(command))
      await expect.poll(() => run(command), { timeout: 90_000, interval: 1_000 }).toMatch(wanted);
    else expect(await run(command), command).toMatch(wanted);
    page ??= await openPage(testnet);
    await unseen.get(words)?.shift()?.(page, testnet);
  }
  expect([...unmet.values(), ...unseen.values()].flat()).toEqual([]);
  expect(testnet.processes()).toEqual([]);
});
