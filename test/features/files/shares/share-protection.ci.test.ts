import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { expect, test } from "vitest";
import { codedError } from "../../../support/coded-error.ts";
import { setMode } from "../../../support/file-mode.ts";
import { bytesOf, MiB } from "../../../../harness/shares/fixture.ts";
import { done, member, options, plant, signal } from "./member-of-test.ts";
import { Network } from "../../../../harness/shares/memory-network.ts";

test("a share is replaced only by members that have got its latest version, or by force", async () => {
  const network = new Network();
  const [a, b] = [await member(network, "a"), await member(network, "b")];
  let seed = 0;
  const replace = async (who: typeof a, force = false) => {
    const path = plant(who.folder, ++seed);
    return done(who.files.add(path, { ...options, name: "n", replace: true, force }, signal));
  };
  const get = (who: typeof a) =>
    done(who.files.get("n", join(who.folder, `out-${++seed}`), signal));

  await replace(a);
  const never = await codedError(() => replace(b), "CONFLICT");
  expect(never.message).toBe(
    '"n" was last shared by node-a, and you have not fetched that version yet',
  );
  await get(b);
  await replace(b);
  await replace(b);
  await codedError(() => replace(a), "CONFLICT");
  await get(a);
  await replace(a);
  await codedError(() => replace(b), "CONFLICT"); // it knows an earlier version
  const { root } = await replace(b, true);
  expect(await a.files.status("n")).toMatchObject([{ owner: "b", root }]);
});

test("an update replaces an earlier version on the disk, but no changes", async () => {
  const network = new Network();
  const [a, b] = [await member(network, "a"), await member(network, "b")];
  const share = (seed: number) =>
    done(a.files.add(plant(a.folder, seed), { ...options, name: "n", replace: true }, signal));
  const update = (path: string) => done(b.files.get("n", path, signal, { replace: true }));
  const path = join(b.folder, "copy");
  const large = () => readFileSync(join(path, "large"));

  await share(1);
  await update(path); // there is none yet
  await share(2);
  await update(join(b.folder, "other")); // so the first copy is not of the latest known version
  await share(3);
  await update(path);
  expect(large().equals(bytesOf(3, 2 * MiB))).toBe(true);

  writeFileSync(join(path, "0"), "changed");
  await share(4);
  await codedError(() => update(path), "BAD_FILE");
  expect(readFileSync(join(path, "0"), "utf8")).toBe("changed");
  const strange = plant(b.folder, 9);
  await codedError(() => update(strange), "BAD_FILE");
  expect(readdirSync(b.folder).filter((name) => name.startsWith("."))).toEqual([]);
});

test("an update does not replace changes that are made while it is fetched", async () => {
  const network = new Network();
  const a = await member(network, "a");
  const b = await member(network, "b", { isReplicating: false });
  const [source, copy] = [join(a.folder, "n"), join(b.folder, "n")];
  for (const text of ["one", "two"]) {
    writeFileSync(source, text);
    await done(a.files.add(source, { ...options, replace: true }, signal));
    if (text === "one") await done(b.files.get("n", copy, signal));
  }
  network.onTransferred = async () => writeFileSync(copy, "changed");
  await codedError(() => done(b.files.get("n", copy, signal, { replace: true })), "BAD_FILE");
  expect(readFileSync(copy, "utf8")).toBe("changed");
  network.onTransferred = async () => undefined;
  writeFileSync(copy, "one");
  await done(b.files.get("n", copy, signal, { replace: true }));
  expect(readFileSync(copy, "utf8")).toBe("two");
});

test.each([
  ["a private file", "dir/inner/key", "dir/inner/key", 0o600],
  ["a folder with a private file", "dir", "dir/inner/key", 0o700],
  ["a folder with a private folder", "dir", "dir/inner", 0o700],
])("a copy of %s is private", async (_, shared, closed, mode) => {
  const network = new Network();
  const [a, b] = [await member(network, "a"), await member(network, "b")];
  mkdirSync(join(a.folder, "dir/inner"), { recursive: true });
  writeFileSync(join(a.folder, "dir/inner/key"), "secret");
  const add = () =>
    done(a.files.add(join(a.folder, shared), { ...options, name: "n", replace: true }, signal));
  const modeOf = async (nameOrCid: string, to: string, replace = false) => {
    await done(b.files.get(nameOrCid, join(b.folder, to), signal, { replace }));
    return statSync(join(b.folder, to)).mode & 0o777;
  };
  const { root } = await add();
  expect(await modeOf("n", "open")).toBe(statSync(join(a.folder, shared)).mode & 0o777);
  setMode(join(b.folder, "open", relative(shared, closed)), 0o700);
  expect(await modeOf("n", "open", true)).toBe(mode);

  setMode(join(a.folder, closed), 0o700);
  expect(await add()).toMatchObject({ root });
  expect([await modeOf("n", "by name"), await modeOf(root, "by CID")]).toEqual([mode, mode]);
});
