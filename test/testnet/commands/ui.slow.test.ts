/** The page of `coterie testnet ui` in a real browser, with real daemons. */
import { expect, test, vi } from "vitest";
import { humanDuration } from "../../../src/cli/format.ts";
import type { Lookup } from "../../../src/features/network/members/dht-routes.ts";
import { nodeState } from "../../../testnet/lab/processes/nodes.ts";
import { cutOff } from "../../../testnet/commands/ui/routes.ts";
import { chromiumProblem } from "../../../harness/chromium.ts";
import { patient, startTestnet, type Testnet } from "../../support/testnet.ts";
import { drawn, openPage, rowsOf, ringOf, soon } from "../testnet-page.ts";

test(
  "its buttons cut off, pause and kill the selected nodes, and undo it",
  patient,
  async (context) => {
    context.skip(chromiumProblem !== undefined, chromiumProblem);
    const testnet = await startTestnet(3);
    const page = await openPage(testnet);
    const press = async (button: string, ...nodes: number[]): Promise<void> => {
      for (const node of nodes)
        await page.getByRole("checkbox", { name: `node-${node}` }).press("Space");
      await page.getByRole("button", { name: button }).press("Enter");
      await page.getByRole("status").getByText(`coterie testnet ${button}`).waitFor();
    };
    await page.getByText("All 3 nodes are running; their data is equal.").waitFor();

    await press("partition", 2);
    expect(testnet.record.partition).toEqual([[0, 1], [2]]);
    const alone = page.getByRole("group", { name: "Group 1" });
    await alone.getByText("sees 1 node", { exact: true }).waitFor();
    await press("heal");
    expect(testnet.record.partition).toBeNull();

    await press("pause", 1);
    await page.locator(".node").getByText("paused", { exact: true }).waitFor();
    await page
      .getByRole("button", { name: "node-1" })
      .getByText("paused", { exact: true })
      .waitFor();
    await press("resume", 1);
    await press("kill", 0, 1);
    expect(testnet.record.nodes.map(nodeState)).toEqual(["stopped", "stopped", "running"]);
    await press("start", 0);
    await page.getByText("2 of 3 nodes are running").waitFor();
    await page.getByRole("button", { name: "pause" }).click();
    await page.getByText("click one or more nodes first").waitFor();
    await page.getByRole("checkbox", { name: "node-1" }).press("Space");
    await page.getByRole("status").getByText("1 node selected").waitFor();
    await page.getByRole("button", { name: "pause" }).click();
    await page.getByText("nothing to pause: node-1 is stopped").waitFor();
    await press("pause", 2);
    await page
      .getByRole("status")
      .getByText(/ pause .* 2$/)
      .waitFor();
    // A refusal is dropped when the page learns of a node's new state.
    await page.locator(".node").getByText("paused", { exact: true }).waitFor();
    await page.getByRole("checkbox", { name: "node-2" }).press("Space");
    await page.getByRole("button", { name: "start" }).click();
    await page.getByText("nothing to start: node-2 is paused").waitFor();
  },
);

test("a key diverges in a partition and merges, by keyboard", patient, async (context) => {
  context.skip(chromiumProblem !== undefined, chromiumProblem);
  const page = await openPage(await startTestnet(3));
  const { keyboard } = page;
  const values = (): Promise<string[]> => page.locator(".node .value").allTextContents();
  const expectValues = (...texts: string[]) =>
    expect.poll(values, { timeout: 30_000 }).toEqual(texts);
  /** Tab selects the text of a field, so typing replaces it. */
  const write = async (key: string, value: string, node: number): Promise<void> => {
    await page.getByRole("textbox", { name: "Key" }).selectText();
    await keyboard.insertText(key);
    await keyboard.press("Tab");
    await keyboard.insertText(value);
    await keyboard.press("Tab");
    await keyboard.press("Home");
    for (let step = 0; step < node; step++) await keyboard.press("ArrowDown");
    await keyboard.press("Tab");
    await keyboard.press("Enter");
  };
  const press = async (button: string, node: number): Promise<void> => {
    await page.getByRole("checkbox", { name: `node-${node}` }).press("Space");
    await page.getByRole("button", { name: button }).press("Enter");
    await page.getByRole("status").getByText(`coterie testnet ${button}`).waitFor();
  };
  const key = "../a?b=<i>&c#%";
  const markup = '<img src="x"><b>$(id)</b>';
  await page.getByText("No node has this key in the default namespace.").waitFor();

  await press("partition", 2);
  await write(key, "left", 1);
  await expectValues("left", "left", "not set");
  await page.getByText("The nodes disagree: this key is missing on 1 node.").waitFor();
  await write(key, markup, 2);
  await expectValues("left", "left", markup);
  await page.getByText("The nodes disagree: this key has 2 versions.").waitFor();
  await page.locator("caption").getByText(markup).waitFor();
  expect(await page.locator("main :is(img, b, i)").count()).toBe(0);

  await press("heal", 2);
  await expectValues(markup, markup, markup);
  await page.getByText("Every node has the same value.").waitFor();

  await press("pause", 1);
  await write(key, "lost", 1);
  await page.getByText("node 1 is not running").waitFor();
  await expectValues(markup, markup);
  await press("resume", 1);
  await page.getByText("node 1 is not running").waitFor({ state: "detached" });
  await write("k".repeat(1_025), "lost", 0);
  await page.locator(".problem").getByText("a key must be at most 1024 bytes").waitFor();
  await expectValues();
  expect(await page.getByText("a key must be at most 1024 bytes").count()).toBe(1);
});

test(
  "the page opens on the latest write, and keeps it after the heal",
  patient,
  async (context) => {
    context.skip(chromiumProblem !== undefined, chromiumProblem);
    const testnet = await startTestnet(2);
    await testnet.run("exec", "0", "--", "kv", "put", "agreed", "yes");
    await testnet.json("converge");
    await testnet.json("partition", "0", "1");
    await testnet.run("exec", "1", "--", "kv", "put", "colour", "blue");
    const page = await openPage(testnet);
    await page.getByRole("group", { name: "Group 1" }).getByText("blue").waitFor();
    await testnet.json("heal");
    await page.getByText("Every node has the same value.").waitFor();
    expect(await page.getByRole("textbox", { name: "Key" }).inputValue()).toBe("colour");
  },
);

function indexOf(testnet: Testnet, peerId: string | null): number {
  return testnet.record.nodes.findIndex((node) => node.peerId === peerId);
}

async function reportedLinks(testnet: Testnet): Promise<string[]> {
  const inMesh = new Map<string, boolean>();
  for (const { node, client } of testnet.live()) {
    for (const peer of (await client.request("GET /v1/gossip")).peers) {
      const pair = [node.index, indexOf(testnet, peer.peerId)].toSorted((a, b) => a - b).join("-");
      inMesh.set(pair, peer.inMesh || inMesh.get(pair) === true);
    }
  }
  return Array.from(inMesh, ([pair, is]) => `${pair} ${is ? "mesh" : "connection"}`).toSorted();
}

/** The arrows and table rows of a write, by a whole trace from its writer, which is not how the page learns them. */
async function reportedPath(testnet: Testnet, writer: number) {
  const { client } = testnet.live()[writer]!;
  const trace = await client.request("GET /v1/trace/{ns}/{key}", {
    ns: "default",
    key: "greeting",
  });
  const received = trace.members.filter(({ outcome }) => outcome === "received");
  const hopOf = (peerId: string | null): number =>
    peerId === null ? -1 : 1 + hopOf(received.find((each) => each.peerId === peerId)!.from);
  const stops = received.map(({ peerId, name, via, from, receivedAt, clockOffsetMs }) => {
    const kind = via === "gossip" ? "gossip" : "anti-entropy";
    const sender = indexOf(testnet, from);
    const how = via === "local" ? "wrote it" : `${kind} from node-${sender}`;
    // The daemons share a clock, so the trace's correction is undone.
    const afterMs = Math.round(receivedAt! + clockOffsetMs! - trace.startedAt!);
    return {
      arrow: via === "local" ? [] : [`${sender}>${indexOf(testnet, peerId)} ${kind}`],
      row: `${name} ${hopOf(peerId)} ${how} ${humanDuration(afterMs)}`,
    };
  });
  return { arrows: stops.flatMap(({ arrow }) => arrow), rows: stops.map(({ row }) => row) };
}

test(
  "the map has the links and paths that the daemons report, before, during and after a partition",
  patient,
  async (context) => {
    context.skip(chromiumProblem !== undefined, chromiumProblem);
    const testnet = await startTestnet(5);
    const page = await openPage(testnet);
    const expectLinks = (count: number, cut: readonly string[] = []): Promise<void> =>
      vi.waitFor(async () => {
        const reported = await reportedLinks(testnet);
        expect(reported).toHaveLength(count);
        expect(reported.join()).toContain("mesh");
        expect(await drawn(page, "link")).toEqual([...reported, ...cut].toSorted());
      }, soon);
    const expectPaths = (count: number, ...writers: number[]): Promise<void> =>
      vi.waitFor(async () => {
        const paths = await Promise.all(writers.map((writer) => reportedPath(testnet, writer)));
        const arrows = paths.flatMap((path) => path.arrows).toSorted();
        expect(arrows).toHaveLength(count);
        expect(await drawn(page, "arrow")).toEqual(arrows);
        const rows = paths.flatMap((path) => path.rows).toSorted();
        expect((await rowsOf(page, "path")).toSorted()).toEqual(rows);
      }, soon);
    const write = async (value: string, node: number): Promise<void> => {
      await page.getByRole("textbox", { name: "Value" }).fill(value);
      await page.getByLabel("On node").selectOption(`node-${node}`);
      await page.getByRole("button", { name: "Write" }).click();
      await page.getByText(`Written on node-${node}`).waitFor();
    };
    await expectLinks(10);
    await write("before", 1);
    await expectPaths(4, 1);
    const local = { ns: "default", key: "greeting", query: { local: true } };
    const own = await testnet.live()[2]!.client.request("GET /v1/trace/{ns}/{key}", local);
    expect(own.members.map(({ name }) => name)).toEqual(["node-2"]);

    await testnet.json("partition", "0-2", "3-4");
    const cut = ["0-3", "0-4", "1-3", "1-4", "2-3", "2-4"].map((pair) => `${pair} cut`);
    await expectLinks(4, cut);
    await write("left", 0);
    await write("right", 4);
    await expectPaths(3, 0, 4);

    await testnet.json("heal");
    await expectPaths(4, 4);
    expect((await drawn(page, "arrow")).join()).toMatch(/[34]>[012] anti-entropy/);
    await expectLinks(10);

    const animations = (): Promise<number> =>
      page.locator(".map").evaluate((map) => map.getAnimations({ subtree: true }).length);
    await page.getByRole("button", { name: "Replay" }).click();
    expect(await animations()).toBeGreaterThan(0);
    await page.emulateMedia({ reducedMotion: "reduce" });
    expect(await animations()).toBe(0);
  },
);

test(
  "a node that is chosen by keyboard shows its routing table, and each peer that its lookup asks",
  patient,
  async (context) => {
    context.skip(chromiumProblem !== undefined, chromiumProblem);
    const testnet = await startTestnet(4);
    const page = await openPage(testnet);
    await page.getByRole("radio", { name: "DHT" }).press("Space");
    await page.getByRole("button", { name: "Follow the latest key" }).focus();
    await page.keyboard.press("Tab");
    const ring = ringOf(testnet);
    const steps0To1 = (ring.indexOf(1) - ring.indexOf(0) + ring.length) % ring.length;
    for (let step = 0; step < steps0To1; step++) await page.keyboard.press("ArrowRight");
    await page.keyboard.press("Enter");
    await vi.waitFor(async () => {
      const { peers } = await testnet.live()[1]!.client.request("GET /v1/dht");
      expect(peers).toHaveLength(3);
      const buckets = Array.from(
        Map.groupBy(peers, ({ bucket }) => bucket),
        ([bucket, all]) => [`b${bucket}`, ...all.map(({ name }) => name!).toSorted()].join(" "),
      );
      expect((await rowsOf(page, "buckets")).toSorted()).toEqual(buckets.toSorted());
    }, soon);

    const reply = page.waitForResponse(/v1\/lookup/);
    await page.getByRole("button", { name: "Look up" }).press("Enter");
    const { name, steps } = (await (await reply).json()) as Lookup;
    await page.getByText("node-3 was already connected").waitFor();
    expect([name, steps.length > 0]).toEqual(["node-3", true]);
    const asked = steps.map(({ peerId }) => `1>${indexOf(testnet, peerId)} asked`);
    expect(await drawn(page, "arrow")).toEqual([...asked, "1>3 found"].toSorted());
    await page.getByRole("button", { name: "node-3" }).getByText("found").waitFor();
    expect(await rowsOf(page, "steps")).toEqual(
      steps.map((step) => expect.stringContaining(`1 ${step.name} ${step.distanceBits} bits`)),
    );

    await testnet.json("pause", "1");
    await page.getByText("node 1 is not running").waitFor();
    const refusal = page.waitForResponse(/v1\/lookup/);
    await page.getByRole("button", { name: "Look up" }).click();
    await refusal;
    await page.getByText("Looking...").waitFor({ state: "detached" });
    expect(await page.getByText("node 1 is not running").count()).toBe(1);
    await testnet.json("resume", "1");
    await page.getByText("node 1 is not running").waitFor({ state: "detached" });
  },
);

test("a hidden page asks nothing", patient, async (context) => {
  context.skip(chromiumProblem !== undefined, chromiumProblem);
  const page = await openPage(await startTestnet(2));
  await page.clock.install();
  await page.getByRole("radio", { name: "DHT" }).click();
  await page.getByText("Routing table of node-0").waitFor();
  const ended = page.waitForEvent("requestfailed", (each) => each.url().endsWith("v1/updates"));
  const requests: string[] = [];
  await page.evaluate(`
    Object.defineProperty(document, "hidden", { value: true, configurable: true });
    document.dispatchEvent(new Event("visibilitychange"));`);
  await ended;
  await page.clock.runFor(1_000); // a request that an update has scheduled may still go out
  page.on("request", (request) => requests.push(request.url()));
  await page.clock.runFor(60_000);
  await page.evaluate(`fetch("icon.svg")`); // any earlier request is reported before this one
  expect(requests.filter((url) => url.includes("/v1/"))).toEqual([]);
});

test("nodes are cut off from their own side of a partition", () => {
  const nodes = Array.from({ length: 6 }, (_, index) => ({ index })) as never;
  const healed = { nodes, partition: null, oneWay: [] };
  expect(cutOff([4, 5], healed)).toEqual(["0-3", "4-5"]);
  const halves = {
    ...healed,
    partition: [
      [0, 1, 2],
      [3, 4, 5],
    ],
  };
  expect(cutOff([5], halves)).toEqual(["0-2", "3-4", "5"]);
  expect(cutOff([2, 3], halves)).toEqual(["0-1", "4-5", "2-3"]);
  const oneWay = [{ from: [0], to: [1] }];
  expect(cutOff([0, 1, 2], { ...halves, oneWay })).toEqual(["3-5", "0-2", "0>1"]);
});
