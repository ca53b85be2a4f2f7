/** The main use of each feature, between two real daemons. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../src/browser.ts";
import { builtInFeatures } from "../../src/features/index.ts";
import { lendingRefusal } from "../../src/host/platform/refusals.ts";
import { treeOf, write } from "../../harness/folder-of-test.ts";
import { pairOfFile } from "../features/files/folders/pair-of-file.ts";
import { ask } from "../support/api-server.ts";
import { runPiped } from "../../harness/cli-terminal.ts";
import { coterie } from "../../harness/coterie-command.ts";
import { createCouncil } from "../../harness/council.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { joining } from "../../harness/daemon-pair.ts";
import { nodeCommand } from "../support/fake-programs.ts";
import { skipFor } from "../support/skipping.ts";

const pair = pairOfFile();
const at = (...parts: string[]) => join(pair.folder, ...parts);

function commandsOf(name: string) {
  return async (line: string, ...words: string[]): Promise<string> => {
    const { code, out, err } = await runPiped([...line.split(" "), ...words], at(name));
    expect(code, `${line}: ${err}${out}`).toBe(0);
    return out;
  };
}
const [one, other] = [commandsOf("one"), commandsOf("other")];

async function expectOnOther(line: string, wanted: string | RegExp): Promise<void> {
  await expect.poll(() => other(line)).toMatch(wanted);
}

/** Features that `npm test` runs on real daemons in another file. */
const testedElsewhere = ["events", "keepers", "public-dht", "questions", "schedules", "usage"];
/** Those of shares and folders run it. */
const usedByOthers = ["block transfer"];

const uses: Record<string, () => Promise<void>> = {
  async erasures() {
    await one("log append erased first");
    await one("log del erased");
    await one("log undo erased");
    await expectOnOther("log tail erased", "first");
  },
  async admin() {
    await one("config set files.uploadRate 7MiB");
    await one("config reload");
    expect(await one("config get files.uploadRate")).toMatch(/^7/);
  },
  async kv() {
    await one("kv put greeting hello");
    await expectOnOther("kv get greeting", /^hello\n$/);
    await one("kv put greeting oops");
    await expectOnOther("kv get greeting", /^oops\n$/);
    await other("kv undo greeting");
    await expect.poll(() => one("kv get greeting")).toBe("hello\n");
  },
  async "document rooms"() {
    const room = { ns: "default", key: "room" };
    for await (const { seat } of pair.one.client.stream("GET /v1/room/{ns}/{key}", room)) {
      expect(seat).toBeDefined();
      break;
    }
  },
  async trace() {
    await one("kv put traced yes");
    await expect.poll(async () => JSON.parse(await one("trace traced --json")).reached).toBe(1);
  },
  async hooks() {
    const append = nodeCommand("fs.appendFileSync(process.argv[1], fs.readFileSync(0))");
    await other("on change --prefix web/ --", ...append, at("seen"));
    await one("kv put web/port 8080");
    await expect.poll(() => readFileSync(at("seen"), "utf8")).toContain('"key":"web/port"');
  },
  async counters() {
    await one("counter add visits 2");
    await other("counter add visits 3");
    await expectOnOther("counter get visits", /^5\n$/);
  },
  async sets() {
    await one("set add fruits apple");
    await other("set add fruits pear");
    await expectOnOther("set ls fruits", /^apple\npear\n$/);
  },
  async records() {
    await one("record set task title=paint");
    await other("record set task owner=ann");
    await expectOnOther("record get task", /ann[^]*paint/);
  },
  async logs() {
    await one("log append diary rain");
    await expectOnOther("log tail diary", "rain");
  },
  async documents() {
    write(at("texts"), { "notes.md": "to do\n" });
    await one("doc edit notes", at("texts", "notes.md"));
    await expectOnOther("doc get notes", /^to do\n$/);
  },
  async namespaces() {
    for (const [name, options] of [
      ["@pay", "--read other"],
      ["@sharded", "--write all --copies 2"],
    ]) {
      await one(`namespace create ${name} ${options}`);
      await one(`kv put -n ${name} salary 100`);
      await expectOnOther("namespace ls", name!);
      await other(`namespace join ${name}`);
      await expectOnOther(`kv get -n ${name} salary`, /^100\n$/);
    }
    await expect(other("kv put -n @pay salary 200")).rejects.toThrow("expected 6");
  },
  async files() {
    write(at("photos"), { "cat.jpg": "a cat" });
    await one("share add --copies 2", at("photos"));
    await expectOnOther("share ls", "photos");
    await other("share get photos -o", at("copy"));
    expect(treeOf(at("copy"))).toEqual({ "cat.jpg": "a cat" });
  },
  async folders() {
    write(at("plans"), { "plan.md": "first" });
    await one("folder add", at("plans"));
    await expectOnOther("folder ls", "plans");
    await other("folder join plans", at("joined"));
    await expect.poll(() => treeOf(at("joined"))).toEqual({ "plan.md": "first" });
  },
  async sync() {
    await one("kv put synced yes");
    write(at("scans"), { "page.png": "a page" });
    await one("share add --copies 2", at("scans"));
    expect(await one("sync")).toContain("Synced.");
    // Gossip alone would deliver the key by now, but not the share.
    expect(await other("share diag scans")).toContain("this node has a complete copy");
    expect(await other("kv get synced")).toBe("yes\n");
    await expect(one("sync --copies 2 --timeout 200ms")).rejects.toThrow("expected 4");
  },
  async council() {
    await createCouncil(pair.one);
    await one("cas put deployed v1");
    await expectOnOther("cas get deployed", "v1");
    await other("cas swap deployed v1 v2");
    await expect(one("cas swap deployed v1 v3")).rejects.toThrow("coterie: deployed ");
    expect(await one("cas get deployed")).toBe("v2\n");
  },
  async services() {
    const server = createServer((_request, response) => response.end("served"));
    onTestFinished(() => void server.close());
    await once(server.listen(0, "127.0.0.1"), "listening");
    const { port } = server.address() as AddressInfo;
    await one(`service expose site --tcp 127.0.0.1:${port} --allow all`);
    await expectOnOther("service ls", "site");
    const forward = await other("service forward site --listen 127.0.0.1:0 --json");
    const url = `http://${/127\.0\.0\.1:[1-9]\d*/.exec(forward)![0]}`;
    await expect.poll(async () => (await fetch(url)).text()).toBe("served");
  },
  async jobs() {
    skipFor(lendingRefusal);
    await one("lend --to other --when always --unsandboxed other");
    const job = await coterie(["run", "--", "echo", "done"], pair.other.info);
    expect(job).toMatchObject({ code: 0, out: "done\n" });
  },
  async backup() {
    await one("kv put saved yes");
    await one("backup", at("one.backup"));
    await one("export --prefix saved --from-backup", at("one.backup"), at("saved.jsonl"));
    expect(readFileSync(at("saved.jsonl"), "utf8")).toContain('"value":"yes"');
  },
  async export() {
    await one("kv put -n moved key old");
    await one("export -n moved", at("moved.jsonl"));
    await one("kv del -n moved key");
    await one("import", at("moved.jsonl"));
    expect(await one("kv get -n moved key")).toBe("old\n");
  },
  async metrics() {
    const { text } = await ask(pair.one.info.socketPath, "GET", "/v1/metrics");
    expect(text).toMatch(/^coterie_members\{\w+="alive"\} 2$/m);
  },
  async ui() {
    const { url } = await pair.one.client.request("POST /v1/ui");
    expect(await (await fetch(url)).text()).toContain("<script");
  },
  async web() {
    const node = commandsOf("web");
    await node("config set web.listen 127.0.0.1:0");
    await daemonOfTest({ dataDir: at("web") });
    const { url, token } = JSON.parse(await node("token create board --namespace board --json"));
    const page = connect({ url, token });
    await page.put("board", "1", "paint");
    expect(await node("kv get -n board 1")).toContain("paint");
    await expect(page.put("default", "1", "paint")).rejects.toMatchObject({ code: "REFUSED" });
  },
  async notices() {
    await one("namespace create @brief --write all");
    await expectOnOther("namespace join @brief", /here +ready/);
    await one("namespace rm @brief --yes");
    await expectOnOther("status --json", /PROTECTION_ENDED/);
    await expectOnOther("dismiss --json", /@brief/);
  },
  async untrusted() {
    await expect(one("network erase-leftovers --yes")).rejects.toThrow("is a trusted member");
  },
  async "member-health"() {
    await expectOnOther("status --all", /^one\b/m);
  },
  // last, since the others expect all members to be alive
  async members() {
    const words = ["--name", "third", ...(await joining(pair.one))];
    const third = await daemonOfTest({ dataDir: at("third"), words });
    await expectOnOther("members", /third\t.*alive/);
    await third.kill();
    await expectOnOther("members", /third\t.*failed/);
  },
};

test.each(Object.entries(uses))("%s", (_feature, use) => use());

test("no feature is left out", () => {
  expect([...Object.keys(uses), ...testedElsewhere, ...usedByOthers].toSorted()).toEqual(
    builtInFeatures.map(({ name }) => name).toSorted(),
  );
});
