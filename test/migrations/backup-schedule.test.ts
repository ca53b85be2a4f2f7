import { expect, test } from "vitest";
import { migrateBackupSchedule } from "../../src/migrations/backup-schedule.ts";

const launcher = "/new/bin/coterie.js";
const words = "backup --to /mnt --keep 7";

test.each([
  "/src/node_modules/node/bin/node /src/bin/coterie.js",
  "/lib/coterie/runtime/24.18.1/node /bin/renamed",
  "/usr/bin/nodejs /usr/local/bin/coterie",
  "/usr/lib/coterie/libexec/node /usr/lib/coterie/libexec/coterie",
  "/nvm/versions/node/v26.15.0/lib/node_modules/coterie/bin/coterie.js",
  "/usr/lib/coterie/bin/coterie",
])("a backup by %s gets the launcher", (program) => {
  const settings = { command: `${program} ${words}`.split(" "), folder: "/mnt" };
  expect(migrateBackupSchedule("backup", settings, launcher)).toEqual({
    command: [launcher, ...words.split(" ")],
    folder: "/mnt",
  });
});

test.each([
  ["backup", `${launcher} ${words}`, {}],
  ["backup", `/bin/node /bin/coterie ${words}`, { path: "/bin" }],
  ["weekly", `/bin/node /bin/coterie ${words}`, {}],
  ["backup", "/bin/node /home/mine.js copy --to /mnt", {}],
  ["backup", "/bin/node /home/mine.js backup /mnt", {}],
  ["backup", `/home/node/coterie/mine ${words}`, {}],
  ["backup", `/bin/nice coterie ${words}`, {}],
])("the schedule %s keeps the command %s with %j", (name, line, more) => {
  const settings = { command: line.split(" "), ...more };
  expect(migrateBackupSchedule(name, settings, launcher)).toBe(settings);
});
