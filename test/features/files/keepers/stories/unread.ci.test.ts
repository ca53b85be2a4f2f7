/** What `keeper verify` does beside a part of the log that this writer has never read. */
import { expect, onTestFinished, vi } from "vitest";
import { Ledger } from "../../../../../src/features/files/keepers/holder/ledger.ts";
import { spareOf } from "../../../../../src/features/files/keepers/server/spares.ts";
import { type Story, story, text } from "./story.ts";
import {
  decodeCommits,
  decodeResponse,
  encodeCommits,
  encodeResponse,
} from "../../../../../src/features/files/keepers/protocol.ts";

story("a writer sends damaged blocks again although it cannot replace the log", async (world) => {
  const { ann, bob, damage, files, paths, restart, round, save, stop, turn, vps } = world;
  await save(ann, { a: text("a") });
  const [pack] = paths("object").filter((path) => world.log().packs.has(path.slice(-64)));
  await turn(bob);
  await save(bob, { b: text("b") });
  const commit = paths("commit").at(-1)!;
  await save(bob, { c: text("c") });
  stop(bob);
  for (const path of [pack!, commit]) damage(path);
  await restart(vps);
  await turn(ann);
  expect((await round(ann, { verifies: true })).failure?.code).toBe("unreadable");
  expect(world.sealedFiles()["a"]).toBe(files(ann)["a"]);
});

story("a writer sends a damaged commit again although it has not read another", async (world) => {
  const { ann, bob, paths, restart, round, save, sealedFiles, stop, turn, vps } = world;
  await save(ann, { first: text("first") });
  await save(ann, { a: text("a") });
  const own = paths("commit").at(-1)!;
  await turn(bob);
  await save(bob, { b: text("b") });
  const unread = paths("commit").at(-1)!;
  await save(bob, { c: text("c") });
  stop(bob);
  for (const path of [own, unread]) world.overwrite(path);
  await restart(vps);
  await turn(ann);
  expect((await round(ann, { verifies: true })).failure?.code).toBe("unreadable");
  expect(sealedFiles()).toEqual({ first: text("first"), a: text("a"), c: text("c") });
  expect(world.logged()).toEqual(["first", "c", "a"]);
});

story("verify takes in a commit that is back, although another stays damaged", async (world) => {
  const { ann, bob, files, overwrite, paths, restart, round, save, stop, turn, vps } = world;
  await save(ann, { first: text("first") });
  await turn(bob);
  for (const name of ["a", "b", "c"]) await save(bob, { [name]: text(name) });
  stop(bob);
  const [returning, lost] = paths("commit").slice(-3);
  const bytes = vps.disk.files.get(returning!)!;
  for (const path of [returning!, lost!]) overwrite(path);
  await restart(vps);
  await turn(ann);
  expect(Object.keys(files(ann))).toEqual(["c", "first"]);
  vps.disk.files.set(returning!, bytes);
  await restart(vps);
  expect((await round(ann, { verifies: true })).failure?.code).toBe("unreadable");
  await world.wait();
  expect(Object.keys(files(ann))).toEqual(["a", "c", "first"]);
});

/** Loses these files on the keeper while ann reads the log. The result puts them back. */
async function hideFromAnn(world: Story, lost: readonly string[]): Promise<(path: string) => void> {
  const { ann, bob, overwrite, restart, stop, turn, vps } = world;
  const before = new Map(vps.disk.files);
  stop(bob);
  for (const path of lost) overwrite(path);
  await restart(vps);
  await turn(ann);
  expect(world.exchange(ann).status.damage).toBe("unread");
  return (path) => void vps.disk.files.set(path, before.get(path)!);
}

type Listed = { readonly number: number; readonly bytes: Uint8Array };

/** How the keeper's answers differ from the whole log. */
const defects: Record<string, (commits: Listed[], last: number) => Listed[]> = {
  nothing: (commits) => commits,
  "the checkpoint": (commits) => commits.filter(({ number }) => number > 1),
  "a commit": (commits) => commits.filter(({ number }) => number !== 2),
  "the bytes of the last commit": (commits, last) =>
    commits.map((each) => (each.number === last ? { ...each, bytes: Uint8Array.of(0) } : each)),
  "the last commit": (commits, last) => commits.filter(({ number }) => number < last),
  "a segment": (commits) => commits,
};
for (const [name, spoil] of Object.entries(defects))
  story(
    `with the unread commit back and ${name} lost, a writer starts over only if the log is whole`,
    async (world) => {
      const { ann, bob, corrupt, files, paths, restart, round, save, stop, turn, vps } = world;
      stop(vps);
      await save(ann, Object.fromEntries(Array.from("abcdef", (each) => [each, text(each)])));
      await restart(vps, 10_000);
      await turn(bob);
      for (const each of ["x", "y"]) await save(bob, { [each]: text(each) });
      const unread = paths("commit").at(-2)!;
      (await hideFromAnn(world, [unread]))(unread);
      await restart(vps);
      const segment = paths("object").find((path) => vps.disk.files.has(spareOf(path)))!;
      if (name === "a segment") world.damage(segment);
      const last = paths("commit").length;
      corrupt(async ({ kind }, honest) => {
        const { status, body } = decodeResponse(await honest());
        if (kind !== "commits") return encodeResponse({ status, body });
        return encodeResponse({ status, body: encodeCommits(spoil(decodeCommits(body, 0), last)) });
      });
      const clear = vi.spyOn(Ledger.prototype, "clear");
      onTestFinished(() => clear.mockRestore());
      const { failure } = await round(ann, { verifies: true });
      expect([failure?.code, clear.mock.calls.length]).toEqual(
        name === "nothing" ? [undefined, 1] : ["unreadable", 0],
      );
      await world.wait();
      expect(files(ann)).toHaveProperty("x");
    },
  );

story("verify takes in a commit without blocks that is back", async (world) => {
  const { ann, bob, keys, paths, put, restart, round, turn, vps } = world;
  await put(ann, { first: "1" });
  await turn(bob);
  for (const key of ["a", "b", "c"]) await put(bob, { [key]: "1" }, 4_000);
  const [returning, lost] = paths("commit").slice(-3);
  (await hideFromAnn(world, [returning!, lost!]))(returning!);
  await restart(vps);
  expect(keys(ann)).toEqual(["c", "first"]);
  await round(ann, { verifies: true });
  expect(keys(ann)).toEqual(["a", "c", "first"]);
});

story("a writer keeps its keys if the keeper's log begins after its checkpoint", async (world) => {
  const { ann, bob, overwrite, paths, restart, round, save, turn, vps } = world;
  await save(ann, { a: text("a") });
  await turn(bob);
  for (const each of ["x", "y"]) await save(bob, { [each]: text(each) });
  const unread = paths("commit").at(-2)!;
  (await hideFromAnn(world, [unread]))(unread);
  overwrite(paths("commit")[0]!);
  await restart(vps);
  const clear = vi.spyOn(Ledger.prototype, "clear");
  onTestFinished(() => clear.mockRestore());
  await round(ann, { verifies: true });
  expect(clear).not.toHaveBeenCalled();
});

story(
  "verify takes in the blocks of a commit that is back, and reads no other commit twice",
  async (world) => {
    const { ann, bob, files, paths, restart, round, save, turn, vps } = world;
    await save(ann, { first: text("first") });
    await turn(bob);
    const blocksOnly = paths("commit").length;
    await save(bob, { large: text("large", 80) });
    for (const name of ["b", "c"]) await save(bob, { [name]: text(name) });
    const [returning, lost] = [paths("commit")[blocksOnly]!, paths("commit").at(-2)!];
    const putBack = await hideFromAnn(world, [returning, lost]);
    expect([world.keys(ann).includes("large"), "large" in files(ann)]).toEqual([true, false]);
    putBack(returning);
    await restart(vps);
    const ingest = vi.spyOn(ann.held!.sync, "ingestSealed");
    await round(ann, { verifies: true });
    await world.wait(10_000);
    expect([files(ann)["large"], ingest.mock.calls.length]).toEqual([text("large", 80), 0]);
  },
);

story("a file that only a lost commit lists can still be fetched after verify", async (world) => {
  const { admit, allow, ann, bob, overwrite, paths, restart, round, save, stop, turn, vps } = world;
  const dan = await admit("partial");
  await allow(dan, "write", 6_000);
  await save(ann, { outside: text("outside") });
  const read = paths("commit").at(-1)!;
  await turn(dan, 10_000);
  const { hash } = world.log().live.find(({ file }) => file)!.file!;
  await turn(bob);
  for (const name of ["b", "c"]) await save(bob, { [name]: text(name) });
  stop(bob);
  for (const path of [read, paths("commit").at(-2)!]) overwrite(path);
  await restart(vps);
  await turn(dan);
  await round(dan, { verifies: true });
  const missing = new Set([hash]);
  const take = async (blocks: readonly { hash: string }[]) => {
    for (const each of blocks) missing.delete(each.hash);
  };
  await world.done(dan.keepers!.fetch(dan.policy!.id, missing, take, new AbortController().signal));
  expect([missing.size, world.exchange(dan).status.hasLostBlocks]).toEqual([0, true]);
});
