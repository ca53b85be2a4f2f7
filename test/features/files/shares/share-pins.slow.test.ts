/** Pins and quotas on real daemons. Each problem is cleared by the commands that it prints. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { bytesOf, MiB } from "../../../../harness/shares/fixture.ts";
import { testedBuild } from "../../../../harness/releases/build.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";
import { configure } from "./shared-files.ts";

vi.setConfig({ testTimeout: 400_000 });

async function homelab(builds: Record<string, string>) {
  const group = await namedDaemons(Object.keys(builds), builds);
  const { daemons, folder, run, untilPrints } = group;
  const fixOf = async (code: string): Promise<string | undefined> => {
    const { problems } = await daemons.get("nas")!.client.request("GET /v1/health");
    return problems.find((problem) => problem.code === code)?.fix;
  };
  return {
    ...group,
    fixOf,
    setQuota: (name: string, size: string) => configure(daemons.get(name)!, "files.quota", size),
    async publish(seed: number, copies = "1..1"): Promise<string> {
      writeFileSync(join(folder, "taxes"), bytesOf(seed, 2 * MiB));
      const added = await run(
        "desk",
        `share add --replace --copies ${copies}`,
        join(folder, "taxes"),
      );
      const root = added.split(" ")[0]!;
      await untilPrints("nas", "share status taxes", root);
      return root;
    },
    /** Waits for a problem of the NAS. The result runs the matching commands of its fix, and sees it go. */
    async problem(code: string) {
      const fix = await vi.waitUntil(() => fixOf(code), soon);
      return async (choice: RegExp, on = "nas"): Promise<void> => {
        const lines = fix.match(/(?<=coterie )[^;]+/g)!.filter((line) => choice.test(line));
        expect(lines).not.toEqual([]);
        for (const line of lines) await run(on, line.replace("SIZE", "1GiB"));
        await expect.poll(() => fixOf(code), soon).toBeUndefined();
      };
    },
  };
}

test("pin, unpin and rm say what else has changed, and what stays", async () => {
  const { folder, output, publish, run } = await homelab({
    desk: testedBuild(),
    nas: testedBuild(),
  });
  const first = await publish(1);
  await run("nas", "share pin taxes");
  const root = await publish(2);
  expect(await output("nas", "share pin taxes --follow")).toContain(`earlier version ${first}`);
  expect(await output("nas", "share pin taxes")).toContain("no longer follows");
  await run("nas", `share pin ${root}`);
  expect(await output("nas", "share unpin taxes")).toContain(`still pinned: ${root} (by CID)`);
  await run("desk", "share pin taxes");
  expect(await output("desk", "share unpin taxes")).toContain("because it shares it");
  await run("desk", "share pin taxes");
  await run("desk", "share add --name twin", join(folder, "taxes"));
  expect(await output("desk", "share rm taxes")).toMatch(/still shared as twin\n.*still pinned/);
});

test("a followed pin survives a restart, a full quota and a restore", async () => {
  const lab = await homelab({ desk: testedBuild(), nas: testedBuild() });
  const { folder, problem, publish, run, setQuota, start, stop, untilPrints } = lab;
  const untilFollows = (root: string) =>
    untilPrints("nas", "share status taxes", `${root} (current, following)`);
  const first = await publish(1);
  await run("nas", "share pin taxes --follow");
  await setQuota("nas", "3MiB");
  await stop("nas");
  await start("nas");
  const second = await publish(2);
  const raise = await problem("SHARE_PIN_STALLED");
  await run("nas", `share get ${first} -o`, join(folder, "first"));
  await raise(/config/);
  await untilFollows(second);

  await run("nas", "backup", join(folder, "backup"));
  await Promise.all([stop("nas"), stop("desk")]);
  rmSync(join(folder, "nas"), { recursive: true });
  await run("nas", "restore", join(folder, "backup"));
  await start("nas");
  const fetch = await problem("SHARE_PIN_STALLED");
  await start("desk");
  await untilPrints("nas", "share diag taxes", /ok .*\n$/);
  await fetch(/--follow/);
  await untilFollows(await publish(3));
  await run("nas", "share unpin taxes");
  await untilPrints("nas", "--json share gc", '"liveBytes":0');
});

test("a node over its quota says so until it has handed its replica over", async () => {
  const lab = await homelab({ desk: testedBuild(), nas: testedBuild(), pi: testedBuild() });
  const { problem, publish, run, setQuota, start, stop, untilPrints } = lab;
  await stop("pi");
  await publish(1, "2..2");
  await run("desk", "sync");
  await setQuota("nas", "1MiB");
  await run("nas", "share gc --cache");
  await (
    await problem("FILES_OVER_QUOTA")
  )(/config/);
  expect(await run("nas", "share status taxes")).toContain("whole");

  await setQuota("nas", "1MiB");
  const fix = await problem("FILES_OVER_QUOTA");
  await start("pi");
  await untilPrints("pi", "share status taxes", /holders.*desk/);
  await fix(/pin/, "pi");
  await untilPrints("nas", "--json share gc", '"diskBytes":0');

  // Now the copy moves back unaided.
  await run("pi", "share unpin taxes");
  await setQuota("nas", "1GiB");
  await setQuota("pi", "0");
  await untilPrints("pi", "share status taxes", /here +no/);
  expect(await run("nas", "share status taxes")).toContain("whole");
});
