import { expect, onTestFinished, test } from "vitest";
import type { RankChange } from "../../../../src/features/network/members/ranks.ts";
import { formatRootKey } from "../../../../src/features/network/members/recovery.ts";
import { systemClock } from "../../../../src/host/system.ts";
import type { MemberStatus } from "../../../../src/membership/effects.ts";
import { Roster } from "../../../../src/trust/roster.ts";
import { type Rank, ranks, signGrant, signRemoval } from "../../../../src/trust/statement.ts";
import { testWriter } from "../../../../harness/state.ts";
import { startFixture } from "../../../support/api-server.ts";
import { start } from "../../../support/cli-process.ts";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { createFeatureContext, grantTo } from "../../../support/feature-context.ts";
import { root } from "../../../../harness/trust.ts";

/** The node of an owner, whose network has the admin `lena` and the members `owl`, admitted by the root key, and `mole`, by lena. */
async function ownersNode(rank: Rank = ranks.owner) {
  const context = await createFeatureContext({ rank });
  const { folder: dataDir, close } = await startFixture(systemClock, context);
  onTestFinished(close);
  const { roster } = context.admission;
  const lena = testWriter("lena").identity;
  roster.add([grantTo(lena.peer, ranks.admin), grantTo(testWriter("owl").identity.peer)]);
  const subject = testWriter("mole").identity;
  const signedAtMs = systemClock.wallMs();
  roster.add([
    signGrant(roster.issuer(lena)!, { subject: subject.publicKey, rank: ranks.member, signedAtMs }),
  ]);
  for (const name of ["lena", "owl", "mole"]) {
    const { peer } = testWriter(name).identity;
    context.members.setMetadata(peer, { name, version: "1", offline: false });
    context.members.setStatus(peer, "alive");
  }
  const members = async (...words: string[]): Promise<RankChange> => {
    const { code, out, err } = await runPiped(["members", ...words, "--json"], dataDir);
    if (code !== 0) throw new Error(JSON.parse(err).error.message);
    return JSON.parse(out);
  };
  const isMember = (name: string): boolean => roster.isMember(testWriter(name).identity.peer);
  return { context, dataDir, members, isMember };
}

test("a member is removed once, and readmitted with its tags", async () => {
  const { members, isMember } = await ownersNode();
  expect(await members("tag", "owl", "role=app", "zone=home")).toMatchObject({
    rank: "member",
    tags: { role: "app", zone: "home" },
  });
  expect(await members("remove", "owl")).toMatchObject({ name: "owl", rank: null });
  expect(isMember("owl")).toBe(false);
  await expect(members("remove", "owl")).rejects.toThrow("owl was already removed");
  await expect(members("promote", "owl")).rejects.toThrow("owl was removed by falcon");
  expect(await members("readmit", "owl")).toMatchObject({ rank: "member", tags: { role: "app" } });
  expect(isMember("owl")).toBe(true);
});

test("only the root key removes an owner and takes it back", async () => {
  const { context, dataDir, members, isMember } = await ownersNode();
  context.admission.roster.add([grantTo(testWriter("owl").identity.peer, ranks.owner)]);
  await expect(members("remove", "owl")).rejects.toThrow("this needs the root key");
  const words = ["members", "remove", "owl", "--root-key", "--json"];
  const wrong = await runPiped(words, dataDir, formatRootKey(testWriter("mole").identity));
  expect(wrong.err).toContain("the root key of another network");
  const { code } = await runPiped(words, dataDir, formatRootKey(root.identity));
  expect(code).toBe(0);
  expect(isMember("owl")).toBe(false);
  await expect(members("readmit", "owl")).rejects.toThrow("owl was removed by the root key");
  const readmit = ["members", "readmit", "owl", "--root-key", "--json"];
  const { out } = await runPiped(readmit, dataDir, formatRootKey(root.identity));
  expect(JSON.parse(out)).toMatchObject({ name: "owl", rank: "owner" });
});

test("the removal of an admin says who stays", async () => {
  const { members, isMember } = await ownersNode();
  expect(await members("remove", "lena")).toMatchObject({ admitted: ["mole"], waiting: [] });
  expect(isMember("mole")).toBe(true);
});

test("with --void, members that a removed admin admitted have to be readmitted", async () => {
  const { members, isMember } = await ownersNode();
  expect(await members("remove", "lena", "--void")).toMatchObject({
    admitted: [],
    waiting: ["mole"],
  });
  expect(isMember("mole")).toBe(false);
  await members("readmit", "mole");
  expect(isMember("mole")).toBe(true);
});

test("with --void, what a removed admin had removed stays out until it is readmitted", async () => {
  const { context, dataDir, members, isMember } = await ownersNode();
  const { roster } = context.admission;
  const subject = testWriter("owl").identity.publicKey;
  const lena = roster.issuer(testWriter("lena").identity)!;
  roster.add([signRemoval(lena, { subject, signedAtMs: systemClock.wallMs(), keeps: [] })]);
  const { out } = await runPiped(["members", "remove", "lena", "--void"], dataDir);
  expect(out).toContain("These stay removed, as it removed them: owl\n");
  expect(isMember("owl")).toBe(false);
  await members("readmit", "owl");
  expect(isMember("owl")).toBe(true);
});

test("what an admin signed can be voided after its removal", async () => {
  const { members, isMember } = await ownersNode();
  await members("remove", "lena");
  expect(await members("remove", "lena", "--void")).toMatchObject({ waiting: ["mole"] });
  expect(isMember("mole")).toBe(false);
});

test("a member can be readmitted after many removals, in whatever order a node received them", async () => {
  const { context, members, isMember } = await ownersNode();
  for (let round = 0; round < 10; round++) {
    await members("remove", "owl");
    await members("readmit", "owl");
  }
  await members("remove", "owl");
  const { roster } = context.admission;
  const again = new Roster(roster.network);
  again.add([...roster.statements].toReversed());
  Object.assign(context.admission, { roster: again });
  await members("readmit", "owl");
  expect(isMember("owl")).toBe(true);
});

test("of two members with one name, the one that is left is meant", async () => {
  const { context, members, isMember } = await ownersNode();
  await members("remove", "owl");
  const { peer } = testWriter("mole").identity;
  context.members.setMetadata(peer, { name: "owl", version: "1", offline: false });
  expect(await members("tag", `…${peer.slice(-8)}`, "a=b")).toMatchObject({ peerId: peer });
  expect(await members("remove", "owl")).toMatchObject({ peerId: peer });
  expect(isMember("mole")).toBe(false);
});

test("a removal tells apart the offline members that share a name", async () => {
  const { context, members } = await ownersNode();
  const peers = ["lena", "mole"].map((name) => testWriter(name).identity.peer);
  for (const peer of peers) {
    context.members.setMetadata(peer, { name: "pi", version: "1", offline: false });
    context.members.setStatus(peer, "failed");
  }
  const { offline } = await members("remove", "owl");
  expect(new Set(offline.map((label) => context.members.find(label)))).toEqual(new Set(peers));
});

test.each([
  [ranks.member, ["remove", "owl"], "this needs an admin or owner; this node is a member"],
  [ranks.admin, ["remove", "lena"], "this needs an owner; this node is an admin"],
  [ranks.admin, ["promote", "owl"], "this needs an owner; this node is an admin"],
  [ranks.owner, ["remove", "falcon"], "a node cannot remove itself"],
  [ranks.owner, ["readmit", "falcon"], "a node cannot readmit itself"],
  [ranks.owner, ["readmit", "owl"], "owl is already a member"],
  [ranks.owner, ["remove", "nobody"], 'no member is named "nobody"'],
])("a node of rank %i cannot: members %s", async (rank, words, message) => {
  const { members } = await ownersNode(rank);
  await expect(members(...words)).rejects.toThrow(message);
});

test("a removal names members that are offline, and waits for them if asked to", async () => {
  const { context, dataDir, members } = await ownersNode();
  const setStatus = (status: MemberStatus): void => {
    for (const name of ["lena", "mole", "owl"])
      context.members.setStatus(testWriter(name).identity.peer, status);
  };
  setStatus("failed");
  context.members.setStatus(testWriter("mole").identity.peer, "offline");
  expect((await members("remove", "owl")).offline.toSorted()).toEqual(["lena", "mole"]);
  const child = start(["members", "readmit", "owl", "--wait"], { dataDir });
  let isOver = false;
  const over = new Promise((resolve) => child.on("close", resolve)).finally(() => (isOver = true));
  await new Promise((resolve) => child.stdout.once("data", resolve));
  expect(isOver).toBe(false);
  setStatus("alive");
  expect(await over).toBe(0);
});

test("a removal advises replacing the open tickets, if there are any", async () => {
  const { dataDir } = await ownersNode();
  expect((await runPiped(["members", "remove", "owl"], dataDir)).out).not.toContain("ticket");
  const { invitation } = JSON.parse((await runPiped(["invite", "--json"], dataDir)).out);
  const { out } = await runPiped(["members", "remove", "lena"], dataDir);
  expect(out).toContain(`may name this one: ${invitation.id.slice(0, 8)}\nReplace them`);
});
