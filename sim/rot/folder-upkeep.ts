/** Stories about what a folder keeps beside its files, and about the checks that a confirmation must not leave for later. */
import { historyDirectory } from "../../src/features/files/folders/disk/folder-disk.ts";
import { ignoreFile, ownDirectory } from "../../src/features/files/folders/model/paths.ts";
import { restoreOn } from "../folders/restores.ts";
import { fail } from "../folders/sim-files.ts";
import { makeDirectories, save, treeOf, writeOpenFile } from "../folders/user.ts";
import { FolderStory, settleMs } from "./folder-story.ts";

/** A past version or the journal rots on nas. The folder must keep running, and a restore must never bring back damaged bytes. */
export class RottenOwnFiles extends FolderStory {
  protected async play(): Promise<void> {
    const { ann, carl, nas, prng, world } = this;
    world.start(carl);
    await world.run(settleMs);
    const path = prng.pick(Object.keys(this.written));
    const earlier = this.written[path];
    this.write(ann, path);
    await world.run(settleMs);
    const directory = prng.pick([historyDirectory, ownDirectory]);
    const name = nas.files.list(directory).find((each) => /^(?:\d|journal)/.test(each))!;
    const victim = `${directory}/${name}`;
    const damage = await this.spoil(
      [victim],
      directory === ownDirectory ? "the journal" : "history",
    );
    if (damage === "failed read" && directory === historyDirectory) {
      const { beforeCall } = nas;
      nas.beforeCall = (call, words) =>
        call === "unlink" && words[0] === victim ? fail("EIO") : beforeCall(call, words);
    }
    await this.checkSavesMove(nas, ann, `with damage in ${directory}`);
    await restoreOn(world, nas, { path });
    for (const machine of world.machines)
      this.check(
        this.read(machine, path) === earlier,
        "unrepaired: a restore does not bring the version back",
      );
    await this.passMonth();
    await this.checkSavesMove(ann, nas, `after the expiry of ${directory}`);
  }
}

/** A program on nas writes to a file long after it was replaced, and then its user runs `sync`. */
export class LateWrite extends FolderStory {
  protected async play(): Promise<void> {
    const { ann, nas, prng, world } = this;
    const path = prng.pick(Object.keys(this.written));
    const inode = nas.files.find(path)!;
    // Without hard links, only a deletion takes the open file to history.
    if (nas.files.rules.hasLinks && prng.chance(0.5)) this.write(ann, path);
    else ann.files.unlink(path);
    await world.run(prng.pick([10_000, 2 * settleMs, 10 * settleMs]));
    if (prng.chance(0.3)) {
      await world.during(nas.stop());
      world.start(nas);
      await world.run(settleMs);
    }
    const result = "the result".padEnd(inode.data.length, "!");
    if (prng.chance(0.3)) nas.files.writeMapped(inode, result);
    else writeOpenFile(nas, inode, result, `${historyDirectory}/open`);
    this.check(await this.sync(nas, ann), "stalled: sync fails after a late write");
    this.check(
      Object.values(treeOf(ann)).includes(result),
      "trusted: sync succeeds without a late write",
    );
    this.findings.count("folders: late writes before a sync");
  }
}

/** The watches of nas end, for a cause that its watcher can or cannot notice. */
export class LostWatches extends FolderStory {
  protected async play(): Promise<void> {
    const { ann, nas, prng } = this;
    const isNoticeable = prng.chance(0.5);
    nas.loseWatches(isNoticeable);
    if (!isNoticeable) {
      this.write(nas, prng.pick(Object.keys(this.written)));
      this.check(await this.sync(nas, ann), "stalled: sync fails without watches");
      await this.world.run(settleMs);
      if (prng.chance(0.5)) nas.loseWatches(false);
    }
    await this.checkSavesMove(nas, ann, "after its watches were lost");
    this.findings.count(`folders: watches lost ${isNoticeable ? "in a remount" : "in silence"}`);
  }
}

/** Before a wipe, the user must be able to list all that `sync` has not covered. */
export class UncoveredProjects extends FolderStory {
  protected async play(): Promise<void> {
    const { ann, nas, prng } = this;
    save(ann, ignoreFile, ".env\n");
    const expected = Array.from({ length: 1 + prng.below(12) }, (_, at) => {
      makeDirectories(ann, `project ${at}/.git`);
      save(ann, `project ${at}/.env`, "secret");
      return [`project ${at}/.env`, `project ${at}/.git`];
    }).flat();
    this.check(await this.sync(ann, nas), "stalled: sync fails beside repositories");
    const [folder] = ann.durability!.dataSets(({ kind }) => kind === "folder");
    const listed = folder!.uncoveredPaths!().map(({ path }) => path);
    this.check(
      listed.toSorted().join() === expected.toSorted().join(),
      "trusted: the list of what is not covered is cut",
    );
    this.findings.count("folders: lists of what is not covered");
  }
}
