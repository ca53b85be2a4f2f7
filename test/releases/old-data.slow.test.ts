/** Data of old releases that is migrated, or lacks what later ones record. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, type TestContext, vi } from "vitest";
import { connect } from "../../src/browser.ts";
import { bytesOf, MiB } from "../../harness/shares/fixture.ts";
import { inSync, type Laptop, switchOn } from "../support/laptops.ts";
import { soon } from "../support/named-daemons.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { oldLaptops } from "./old-laptops.ts";

vi.setConfig({ testTimeout: 400_000 });
const firstPort = 17_971;

async function publish(desk: Laptop, name: string, content: string | Uint8Array, copies = "1..1") {
  const path = join(temporaryFolder(), name);
  writeFileSync(path, content);
  return (await desk.run<{ root: string }>(`share add --replace --copies ${copies}`, path)).root;
}

async function untilPrints(laptop: Laptop, line: string, wanted: string | RegExp): Promise<void> {
  await expect.poll(async () => (await laptop.attempt(line)).out, soon).toMatch(wanted);
}

/** The NAS has pinned `taxes`, and an earlier version of `bills`. It holds `photos`. The desk is the only voter of a council. */
const homelab = (context: TestContext) =>
  oldLaptops(context, {
    name: "homelab",
    release: "db03673",
    firstPort,
    members: ["desk", "nas"],
    async write([desk, nas]) {
      for (const name of ["taxes", "bills"]) {
        await untilPrints(nas, `share status ${name}`, await publish(desk, name, `${name} 1`));
        await nas.run(`share pin ${name}`);
      }
      await untilPrints(nas, "share status bills", await publish(desk, "bills", "bills 2"));
      await publish(desk, "photos", "photos 1", "2..2");
      for (const line of ["council create main --voters desk", "cas put deployed v1"])
        await desk.run(line);
      await untilPrints(desk, "--json share status photos", '"copies":2');
      await inSync(desk, nas);
    },
  });

test("pins of 0.5.0 get their names, from the publisher if they were outdated already", async (context) => {
  const [desk, nas] = await homelab(context);
  await nas.start(1);
  expect((await nas.attempt("share ls --pins")).out).toMatch(/taxes/);
  expect((await nas.attempt("share ls --pins")).out).toContain("name unknown");
  await desk.start(1);
  await untilPrints(nas, "share ls --pins", /bills.*outdated/);
  await publish(desk, "taxes", "taxes 2");
  await untilPrints(nas, "share ls --pins", /taxes.*outdated/);
  for (const name of ["taxes", "bills"]) await nas.run(`share unpin ${name}`);
});

test("a holder of 0.5.0 keeps its version if the first news after its upgrade is an update", async (context) => {
  const [desk, nas] = await homelab(context);
  await desk.run("config set files.uploadRate 100KiB");
  await desk.start(1);
  const { shares } = await desk.daemon.client.request("GET /v1/shares/{name}", { name: "photos" });
  await publish(desk, "photos", bytesOf(2, 16 * MiB), "2..2");
  await nas.start(1);
  await untilPrints(nas, "share status photos", new RegExp(`earlier +${shares[0]!.root}`));
  await desk.daemon.kill();
  await nas.run("share gc --cache");
  const path = join(temporaryFolder(), "got");
  await nas.run(`share get ${shares[0]!.root} -o`, path);
  expect(readFileSync(path, "utf8")).toBe("photos 1");
});

test("a copied voter of 0.5.0 does not vote, and a recovery has its registers", async (context) => {
  const laptops = await homelab(context);
  await switchOn(1, ...laptops);
  expect(await laptops[0].attempt("cas get deployed")).toMatchObject({ code: 7 });
  await laptops[0].run("council recover main --voters desk --yes");
  await laptops[0].run("cas swap deployed v1 v2");
});

test("a token of 0.6.0 ends with its namespace, even if that was removed before the upgrade", async (context) => {
  const [ann] = await oldLaptops(context, {
    name: "tokens",
    release: "65b09879",
    firstPort,
    members: ["ann"],
    async write([old]) {
      await old.run("config set web.listen 127.0.0.1:0");
      for (const name of ["p", "q"]) {
        await old.run(`namespace create @${name}`);
        const { token } = await old.run<{ token: string }>(`token create ${name} -n @${name}`);
        writeFileSync(join(old.dataDir, `${name}.token`), token);
      }
      await old.run("namespace rm @q --yes");
    },
  });
  await ann.start(1);
  const { url } = await ann.run<{ url: string }>("token ls");
  const put = (name: string) =>
    connect({ url, token: readFileSync(join(ann.dataDir, `${name}.token`), "utf8") }).put(
      `@${name}`,
      "k",
      1,
    );
  await ann.run("namespace create @q");
  await expect(put("q")).rejects.toThrow("was removed");
  await put("p");
  for (const line of ["namespace rm @p --yes", "namespace create @p"]) await ann.run(line);
  await expect(put("p")).rejects.toThrow("was removed");
});

test("a hook whose copy left under 0.5.0 gets it back by the command that status prints", async (context) => {
  const [ann, bob] = await oldLaptops(context, {
    name: "drained-hook",
    release: "db03673",
    firstPort,
    members: ["ann", "bob"],
    async write([old, other]) {
      await other.run("namespace drain");
      await old.run("namespace create @m --write all --copies 1");
      await old.run("on change -n @m -- true");
      await untilPrints(other, "namespace show @m", "ann");
      await other.run("namespace drain --undo");
      await expect.poll(() => old.attempt("namespace drain"), soon).toMatchObject({ code: 0 });
      await old.run("namespace allow @m ann --read");
      await inSync(old, other);
    },
  });
  await switchOn(1, ann, bob);
  const advice = async (): Promise<string | undefined> => {
    const { problems } = await ann.daemon.client.request("GET /v1/health");
    const fix = problems.find(({ code }) => code === "HOOK_FAILING")?.fix;
    return fix && /namespace allow [^;]+/.exec(fix)![0];
  };
  await ann.run((await advice())!);
  await expect.poll(advice, soon).toBeUndefined();
});
