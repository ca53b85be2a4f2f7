/** Folders of real daemons. */
import fs from "node:fs";
import { dirname, join } from "node:path";
import { expect } from "vitest";
import { hashOf } from "../src/features/files/folders/model/content.ts";
import { ifPresent } from "../src/host/files.ts";
import { type DaemonProcess, until } from "./daemon-process.ts";

export const soon = { timeout: 50_000, interval: 100 };

/** As in the simulator: `/` for a directory, `-> target` for a link. Long files are given by their hash. */
export function treeOf(root: string, under = ""): Record<string, string> {
  const entries = ifPresent(() => fs.readdirSync(join(root, under), { withFileTypes: true }), []);
  const tree: Record<string, string> = {};
  for (const entry of entries.filter(({ name }) => name !== ".coterie" && name !== ".git")) {
    const path = under === "" ? entry.name : `${under}/${entry.name}`;
    if (entry.isDirectory()) Object.assign(tree, { [path]: "/" }, treeOf(root, path));
    else tree[path] = ifPresent(() => contentOf(join(root, path), entry.isSymbolicLink()), "gone");
  }
  return tree;
}

function contentOf(path: string, isLink: boolean): string {
  if (isLink) return `-> ${fs.readlinkSync(path)}`;
  const bytes = fs.readFileSync(path);
  return bytes.length > 1_000 ? hashOf(bytes) : bytes.toString();
}

export function write(root: string, files: Record<string, string | Uint8Array>): void {
  for (const [path, content] of Object.entries(files)) {
    fs.mkdirSync(dirname(join(root, path)), { recursive: true });
    fs.writeFileSync(join(root, path), content);
  }
}

export const detailsOf = ({ client }: DaemonProcess, name: string) =>
  client.request("GET /v1/folders/{name}", { name });

/** Scans, and waits until the daemon has nothing left to do. */
export async function settled(daemon: DaemonProcess, name: string) {
  await daemon.client.request("POST /v1/folders/{name}/scan", { name });
  await expect
    .poll(async () => (await detailsOf(daemon, name)).state, soon)
    .toMatch(/idle|stopped/);
  return detailsOf(daemon, name);
}

export async function joinFolder(daemon: DaemonProcess, name: string, path: string) {
  await until("it knows the folder", async () => {
    const { others } = await daemon.client.request("GET /v1/folders");
    return others.some((folder) => folder.name === name);
  });
  await daemon.client.request("PUT /v1/folders/{name}", { name, json: { path, confirm: true } });
}

let folders = 0;

/** A new folder that `one` adds with these files, and that has reached `other`. */
export async function sharedFolder(
  { one, other }: { readonly one: DaemonProcess; readonly other: DaemonProcess },
  files: Parameters<typeof write>[1],
) {
  const name = `folder-${++folders}`;
  const [a, b] = [one, other].map(({ info }) => `${info.dataDir}-${name}`) as [string, string];
  fs.mkdirSync(a);
  write(a, files);
  await one.client.request("POST /v1/folders/{name}", { name, json: { path: a } });
  await joinFolder(other, name, b);
  const equal = async () => {
    await expect.poll(() => treeOf(b), soon).toEqual(treeOf(a));
  };
  const both = async (tree: object) => {
    await expect.poll(() => [treeOf(a), treeOf(b)], soon).toEqual([tree, tree]);
    await Promise.all([settled(one, name), settled(other, name)]);
    expect([treeOf(a), treeOf(b)]).toEqual([tree, tree]);
  };
  const pause = (daemon: DaemonProcess, paused: boolean) =>
    daemon.client.request("PATCH /v1/folders/{name}", { name, json: { paused } });
  await equal();
  return { name, a, b, equal, both, pause };
}
