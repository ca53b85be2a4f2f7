/** The advised commands that each story in advice.slow.test.ts must run. `*` stands for a name or path. */
export const triedCommands = {
  types: [
    "coterie kv del -n * KEY",
    "coterie kv del --multi -n * KEY",
    "coterie record rm -n * KEY",
    "coterie counter del -n * KEY",
    "coterie set rm -n * NAME ELEMENT",
    "coterie log del -n * NAME",
    "coterie doc del -n * KEY",
    "coterie config set state.historySize SIZE",
    "coterie restart",
    "rm -r *",
  ],
  namespaces: [
    "coterie namespace purge *",
    "coterie namespace purge * --force",
    "coterie on rm *",
    "coterie namespace join *",
    "coterie namespace drain",
    "coterie namespace rm *",
  ],
  folders: [
    "coterie folder leave *",
    "coterie folder compact *",
    "coterie config set folders.history SIZE",
  ],
  keepers: ["coterie keeper rm * MEMBER"],
  shares: [
    "coterie share rm NAME",
    "coterie share rm NAME --force",
    "coterie share unpin *",
    "coterie config set files.quota SIZE",
    "coterie config reload",
    "coterie share gc",
    "coterie share gc --cache",
  ],
  jobs: ["coterie jobs rm --ended", "coterie jobs cancel JOB", "coterie lend --off"],
} as const;

export const fits = (command: string, pattern: string): boolean =>
  new RegExp(`^${pattern.replaceAll("*", "\\S+")}$`).test(command);
