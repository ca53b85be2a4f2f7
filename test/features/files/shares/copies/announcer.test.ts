import { Readable } from "node:stream";
import { expect, test, vi } from "vitest";
import { all, done, member, severalScans, signal } from "../member-of-test.ts";
import { Network } from "../../../../../harness/shares/memory-network.ts";

type Member = Awaited<ReturnType<typeof member>>;

function add({ files }: Member, copies: number) {
  const options = {
    name: "note",
    replace: false,
    copies: { copiesMin: copies, copiesMax: copies },
  };
  return done(files.addStream(Readable.from([Buffer.from("text")]), options, signal));
}

function audiencesOf({ providers }: Member): () => string[] {
  const { mock } = vi.spyOn(providers, "provide");
  return () => mock.calls.map(([, , audience]) => audience);
}

test("adding a share does not wait for its announcement", async () => {
  const ann = await member(new Network(), "ann", { isReplicating: false });
  const provide = vi.spyOn(ann.providers, "provide").mockReturnValue(new Promise(() => undefined));
  await add(ann, 1);
  expect(provide).toHaveBeenCalledOnce();
});

test("recorded holders dial nobody to announce a share", async () => {
  const network = new Network();
  const ann = await member(network, "ann");
  const bob = await member(network, "bob");
  const ofAnn = audiencesOf(ann);
  const ofBob = audiencesOf(bob);
  await add(ann, 2);
  await expect.poll(ofBob).toEqual(["nobody"]);
  await severalScans(network, [ann, bob]);
  expect([...ofAnn(), ...ofBob()].filter((each) => each !== "nobody")).toEqual(["neighbours"]);
});

test("a cached copy is announced, and a pinned one once its share is removed", async () => {
  const network = new Network();
  const ann = await member(network, "ann");
  const bob = await member(network, "bob", { concurrent: () => 0 });
  const ofAnn = audiencesOf(ann);
  const ofBob = audiencesOf(bob);
  const { root } = await add(ann, 1);
  await all(bob.files.exportCar(root, signal));
  await expect.poll(ofBob).toEqual(["closest"]);
  await done(ann.files.pin(root, signal));
  await ann.files.remove("note", false, signal);
  await expect.poll(ofAnn).toContain("closest");
});
