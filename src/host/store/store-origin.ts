/**
 * Identifies where a store was written. A copied or restored data directory has another origin, and its node must use a new writer
 * nonce, or two writers would sign the same positions. Device numbers can also change at a reboot. The nonce is replaced then
 * too, but the store counts as *in place*, and keeps its votes in councils.
 */
import { mkdirSync, realpathSync, statSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { concatBytes, encodeUtf8 } from "../../core/codec.ts";
import { domainTag, sha256 } from "../../core/identity.ts";
import type { StorePlace } from "../../core/ports.ts";
import { dataDirPaths } from "../data-dir/data-dir.ts";
import { fileError, unlessFailing } from "../files.ts";
import { readMachineId } from "../platform/machine-id.ts";
import { isLinux } from "../platform/os.ts";
import { databaseFile } from "./database.ts";

/**
 * `machineId` is hashed, since the original is confidential (machine-id(5)). `dev` and `ino` are decimal. `made` is the birth
 * time of the data file in decimal ns since 1970, or 0 if unknown. Together with `dataFileInode`, it reveals an older data
 * file that has replaced this one, unless it was written into the same file.
 */
export type StoreOrigin = {
  readonly machineId: string;
  readonly dev: string;
  readonly ino: string;
  readonly made: string;
};

/** Returns the origin of the store in this data directory; creates its folder (0700) if needed. */
export function storeOrigin(root: string, dataFile = databaseFile): StoreOrigin {
  const { store } = dataDirPaths(root);
  try {
    mkdirSync(store, { recursive: true, mode: 0o700 });
    const { dev, ino } = statSync(store, { bigint: true });
    const data = statSync(join(store, dataFile), { bigint: true, throwIfNoEntry: false });
    const made = String(data?.birthtimeNs ?? 0n);
    return { machineId: hashOf(readMachineId()), dev: String(dev), ino: String(ino), made };
  } catch (error) {
    throw fileError("use", store, error);
  }
}

/**
 * The inode of an open store's data file, where its birth time is not enough: Windows gives a file the time of the one that it replaces
 * (KB 172190), and copies on macOS can keep theirs. On Linux no program can set it, while overlayfs and FUSE renumber unchanged files.
 */
export function dataFileInode(root: string): string | undefined {
  if (isLinux) return undefined;
  return String(statSync(join(dataDirPaths(root).store, databaseFile), { bigint: true }).ino);
}

/**
 * True where Linux lacks `statx`, so that Node reports change times as birth times. A new file has equal times anyway, so `/proc` is
 * asked too, whose true birth time is 0.
 */
export function hasFalseBirthTimes(path: string): boolean {
  const hasEqualTimes = (each: string): boolean => {
    const stats = unlessFailing(() => statSync(each, { bigint: true }));
    return stats?.birthtimeNs === stats?.ctimeNs;
  };
  return isLinux && hasEqualTimes(path) && hasEqualTimes("/proc");
}

/** What the origin lacks, since earlier releases compare it as a whole. */
export type Surroundings = {
  readonly path: string;
  /** False if the host name stood in for the id. */
  readonly hasMachineId: boolean;
  /** True if `made` is a change time. Each start then takes a new nonce, since a copy could not be told from the original. */
  readonly lacksBirthTime?: boolean;
};

export function surroundingsOf(root: string, { machineId }: StoreOrigin): Surroundings {
  const path = realpathSync(dataDirPaths(root).store);
  const hasMachineId = machineId !== hashOf(hostname());
  return { path, hasMachineId, ...(hasFalseBirthTimes(path) && { lacksBirthTime: true }) };
}

/** See "Restored and remounted voters" in docs/internals/coordination.md. */
export function storePlace(origin: StoreOrigin, surroundings: Surroundings): StorePlace {
  return {
    text: JSON.stringify(surroundings),
    isSameAs(formerOrigin, formerText = "{}") {
      if (!formerOrigin.startsWith("{")) return false; // The store comes from a migration.
      const former = JSON.parse(formerOrigin) as StoreOrigin;
      const {
        path = surroundings.path,
        hasMachineId = former.machineId !== hashOf(hostname()),
        lacksBirthTime = false,
      } = JSON.parse(formerText) as Partial<Surroundings>;
      const isOtherMachine =
        hasMachineId && surroundings.hasMachineId && former.machineId !== origin.machineId;
      const isSameFolder = former.ino === origin.ino;
      // Some file systems renumber their inodes at each mount, and on Linux no copy has the same birth time.
      const isSameFile =
        lacksBirthTime || surroundings.lacksBirthTime
          ? isSameFolder
          : former.made === origin.made && (isSameFolder || (isLinux && origin.made !== "0"));
      const isSameMount = isSameFolder && former.dev === origin.dev;
      return isSameFile && !isOtherMachine && (isSameMount || path === surroundings.path);
    },
  };
}

function hashOf(machineId: string): string {
  return sha256(concatBytes(domainTag("coterie/machine"), encodeUtf8(machineId))).toHex();
}
