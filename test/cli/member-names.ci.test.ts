import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { Readable } from "node:stream";
import { expect, onTestFinished, test, vi } from "vitest";
import { eventStream, jsonReply } from "../../src/api/reply.ts";
import { activityText, memberText } from "../../src/features/files/folders/summary-text.ts";
import { judgeGroup } from "../../src/features/status/health/group-health.ts";
import { memberFacts } from "../../src/features/status/health/health-facts.ts";
import { startFixture } from "../support/api-server.ts";
import { runOnTerminal } from "../../harness/cli-terminal.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

test("commands tell members with equal names apart", async () => {
  const fixture = await startFixture();
  onTestFinished(() => fixture.close());
  const run = async (...words: string[]) => {
    const { code, out, err } = await runOnTerminal(words, fixture.folder);
    if (code !== 0) throw new Error(err);
    return out;
  };
  const file = join(temporaryFolder(), "notes");
  writeFileSync(file, "text");
  await run("share", "add", file);
  const self = fixture.context.identity.peer;
  const members = [self, "another"].map((peerId) => ({ peerId, name: "laptop", status: "alive" }));
  fixture.handlers.set("GET /v1/members", () => jsonReply({ members }));
  fixture.handlers.set("GET /v1/members/names", () => jsonReply({ members }));
  const versions = [{ stamp: "1", writtenAt: 0, author: self, value: "v" }];
  fixture.handlers.set("GET /v1/history/{ns}/{key}", () => jsonReply({ versions }));
  const member = { ...members[0], reason: "busy", isDone: true, lacks: { items: 0, bytes: 0 } };
  fixture.handlers.set("GET /v1/jobs/{id}/why", () => jsonReply({ members: [member] }));
  const data = [{ kind: "state", name: "state", phase: "done", copies: 1, members: [member] }];
  const synced = { data: JSON.stringify({ outcome: "synced", data }) };
  fixture.handlers.set("POST /v1/sync", () => eventStream(Readable.from([0]), () => synced));
  for (const words of [
    ["kv", "history", "k"],
    ["share", "status", "notes"],
    ["jobs", "why", "3f2a"],
    ["sync"],
    ["folder", "add", dirname(file)],
    ["folder", "history", file],
    ["folder", "explain", file],
  ])
    expect.soft(await run(...words), words.join(" ")).toContain(`laptop …${self.slice(-8)}`);
  expect(await run("sync", "--json")).not.toContain("…");

  const listed = members.map((each) => ({ ...each, peer: each.peerId }));
  vi.spyOn(fixture.context.members, "list").mockReturnValue(listed as never);
  expect(memberFacts(fixture.context).others[0]?.name).toBe(`laptop …${self.slice(-8)}`);
});

test("sentences tell them apart too, and do not state a presumed lack as a fact", () => {
  const lacks = { items: 1, bytes: 5 };
  const twin = { name: "pi", contact: "online", report: null, lacks, checkedAt: 1 };
  const members: any[] = ["a", "b"].map((id) => ({ ...twin, peerId: id.repeat(52) }));
  const both = "pi …aaaaaaaa and pi …bbbbbbbb";
  const copies = { onlyHere: { items: 0 }, members };
  const folder: any = { state: "idle", warnings: [], files: 2, bytes: 10, copies };
  expect(judgeGroup(members).summary).toContain(both);
  expect(activityText(folder)).toBe(`waiting for ${both}`);
  expect(memberText(folder, members[0])).toBe("50%, lacks 1 file (5 B)");
  expect(memberText(folder, { ...members[0], isPresumed: true })).toContain("has not confirmed 1");
});
