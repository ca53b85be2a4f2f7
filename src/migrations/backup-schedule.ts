/**
 * Points the schedule of `backup --every` at the running installation. Up to 0.9.0, its command began with the paths of Node and of
 * Coterie. Now it begins with the launcher alone, which 0.9.0 can run too. That path also changes, as when nvm replaces a Node and the
 * packages in it, so this runs at each start.
 */
import { basename } from "node:path";

type Settings = { readonly command: string[]; readonly path?: string };

/** Returns the same object if nothing changes. */
export function migrateBackupSchedule<T extends Settings>(
  name: string,
  settings: T,
  launcher: string,
): T {
  const [program = "", ...rest] = settings.command;
  // `schedule add` always stores a PATH, and `backup --every` never does.
  if (name !== "backup" || settings.path !== undefined || program === launcher) return settings;
  const isNode = /node/i.test(basename(program));
  if (!isNode && !/^coterie(?:\.js)?$/.test(basename(program))) return settings;
  const words = isNode ? rest.slice(1) : rest;
  if (words[0] !== "backup" || words[1] !== "--to") return settings;
  return { ...settings, command: [launcher, ...words] };
}
