/** The small files of a data directory: how a user makes each, sees what it holds, and changes it. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import type { RealNode } from "./real-node.ts";

/** A line of words, and then paths. */
type Words = readonly [line: string, ...paths: string[]];

export type SmallFile = {
  /**
   * A start needs an `essential` file. The node runs without a `lasting` one, and rebuilds a `cache`. Only the command that wrote a `record`
   * reads it.
   */
  readonly role: "essential" | "lasting" | "cache" | "record";
  /** Prints what the file holds, which includes `shows`. */
  readonly view?: { readonly line: string; readonly shows: string };
  /** Makes the node add something to the file. `round` keeps the names apart. */
  readonly change?: (round: number, directory: string) => Words;
};

/** `page.json` needs a build, and `advertised.json` a public address, so they are missing. */
export const smallFiles: Readonly<Record<string, SmallFile>> = {
  "config.toml": {
    role: "essential",
    view: { line: "config show", shows: "37GiB" },
    change: (round) => [`config set labels.round${round} yes`],
  },
  "identity.key": { role: "essential" },
  "network.json": { role: "essential" },
  "passphrase.key": { role: "essential" },
  "root.key": { role: "lasting" },
  "bootstrap.json": { role: "lasting" },
  "joined.json": { role: "lasting" },
  "folders.json": {
    role: "lasting",
    view: { line: "folder status photos", shows: "ann-photos" },
    change: () => ["folder resume photos"],
  },
  "pins.json": {
    role: "lasting",
    view: { line: "share ls --pins", shows: "报告" },
    change: () => ["share pin 报告"],
  },
  "services.json": {
    role: "lasting",
    view: { line: "service ls", shows: "wiki" },
    change: (round, directory) => [`service expose s${round} --unix`, join(directory, "none")],
  },
  "hooks.json": {
    role: "lasting",
    view: { line: "on ls", shows: "first-hook" },
    change: (round) => [`on member-removed --name h${round} --`, process.execPath, `-p${round}`],
  },
  "schedules.json": {
    role: "lasting",
    view: { line: "schedule ls", shows: "first-schedule" },
    change: (round) => [`schedule add s${round} --every 300d --`, process.execPath, "-v"],
  },
  // It has one setting, which `lend` replaces as a whole.
  "lending.json": { role: "lasting", view: { line: "lend", shows: "tag:team" } },
  "tokens.json": {
    role: "lasting",
    view: { line: "token ls", shows: "first-token" },
    change: (round) => [`token create t${round} --namespace board`],
  },
  "addresses.json": { role: "cache" },
  "receipts.json": { role: "cache" },
  "losses.json": { role: "cache" },
  "notices.json": { role: "cache" },
  "lock.pid": { role: "cache" },
  checksums: { role: "cache" },
  edits: { role: "record" },
};

/** What makes these files. `directory` has `报告`. */
export function setUpCommands(directory: string): Words[] {
  return [
    ["config set files.quota 37GiB"],
    ["config set state.historyDays 30"],
    ["share add", join(directory, "报告")],
    ["share pin 报告"],
    ["service expose wiki --allow all --unix", join(directory, "none")],
    ["on member-removed --name first-hook --", process.execPath, "-v"],
    ["schedule add first-schedule --every 300d --", process.execPath, "-v"],
    ["lend --to tag:team"],
    ["token create first-token --namespace board"],
  ];
}

/** A name stands for a file, or for the files of a folder. */
export function pathsOf({ dataDir }: RealNode, name: string): string[] {
  const path = join(dataDir, name);
  if (name.includes(".")) return [path];
  return readdirSync(path, { withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(path, entry.name))
    .toSorted();
}
