/** Real daemons, and a folder on an ext4 image whose bits flip below the file system. */
import { execFileSync, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, type TestContext } from "vitest";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";
import { needsProgram } from "../../../support/skipping.ts";
import { joinFolder, settled, treeOf, write } from "../../../../harness/folder-of-test.ts";

const system = (program: string, ...words: string[]) => execFileSync(program, words);
const name = "photos";

/** Nas has received ann's 200 photos, on a disk of its own. */
async function group(context: TestContext) {
  needsProgram(context, "mkfs.ext4");
  const net = await namedDaemons(["ann", "nas", "carl"]);
  const [image, disk] = [join(net.folder, "disk.img"), join(net.folder, "disk")];
  const at = (member: string) => join(member === "nas" ? disk : net.folder, `${member}-${name}`);
  const mount = () => system("mount", "-o", "loop", image, disk);
  fs.mkdirSync(disk);
  system("mkfs.ext4", "-q", image, "128M");
  mount();
  onTestFinished(() => void spawnSync("umount", ["--lazy", disk]));
  const photos = Array.from(
    { length: 200 },
    (_, index) => [`${index}.jpg`, randomBytes(100_000)] as const,
  );
  write(at("ann"), Object.fromEntries(photos));
  const tree = treeOf(at("ann"));
  await net.run("ann", `folder add --name ${name}`, at("ann"));
  await joinFolder(net.daemons.get("nas")!, name, at("nas"));
  await net.run("ann", "sync --with nas");
  await settled(net.daemons.get("nas")!, name);
  const remount = (meanwhile = (): void => undefined) => {
    system("umount", disk);
    meanwhile();
    mount();
  };
  const flipBit = (index: number) => {
    const bytes = fs.readFileSync(image);
    const offset = bytes.indexOf(photos[index]![1].subarray(5_120, 5_184));
    const file = fs.openSync(image, "r+");
    fs.writeSync(file, Uint8Array.of(bytes[offset]! ^ 1), 0, 1, offset);
    fs.closeSync(file);
  };
  const rot = async (index: number) => {
    await net.stop("nas");
    // Another test's mount namespace may keep the file system mounted, so unmounting need not flush or drop its cache.
    system("sync", "--file-system", disk);
    remount(() => flipBit(index));
    system(
      "dd",
      `if=${join(at("nas"), `${index}.jpg`)}`,
      "iflag=nocache",
      "count=0",
      "status=none",
    );
    expect(treeOf(at("nas"))).not.toEqual(tree);
    await net.start("nas");
  };
  return { ...net, at, remount, rot, tree };
}

test("of 200 files with one rotten on the only source, 199 arrive, and an intact holder repairs it", async (context) => {
  const { at, daemons, output, rot, run, start, stop, tree, untilPrints } = await group(context);
  await stop("ann");
  await rot(19);
  await joinFolder(daemons.get("carl")!, name, at("carl"));
  const { "19.jpg": _rotten, ...intact } = tree;
  await expect.poll(() => treeOf(at("carl")), soon).toEqual(intact);
  await untilPrints(
    "carl",
    "folder status",
    /19\.jpg: .*no member that is online has an intact copy/,
  );
  await untilPrints("nas", "status", "1 file is damaged on this disk: 19.jpg");
  await start("ann");
  await run("ann", "sync --all");
  for (const member of ["ann", "nas", "carl"]) expect(treeOf(at(member))).toEqual(tree);
  expect(await output("nas", "status")).not.toContain("damaged");
});

test("rot that chmod has sent is named on the other member, and undone there", async (context) => {
  const { at, output, rot, run, tree, untilPrints } = await group(context);
  await rot(7);
  fs.chmodSync(join(at("nas"), "7.jpg"), 0o664);
  await untilPrints("ann", "status", "7.jpg: the bytes changed");
  const [, id] = /--id (\w+)/.exec(await output("ann", "status"))!;
  await run("ann", `folder restore --id ${id}`, join(at("ann"), "7.jpg"));
  await expect.poll(() => treeOf(at("nas")), soon).toEqual(tree);
});

test("a save after a quick remount arrives", async (context) => {
  const { at, remount } = await group(context);
  remount();
  for (const note of ["first", "second"]) {
    write(at("nas"), { note });
    await expect.poll(() => treeOf(at("ann"))["note"], { timeout: 20_000 }).toBe(note);
  }
});
