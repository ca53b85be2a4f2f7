/** The commands that write a user's file. `@/` is the disk under test, `./` an ordinary one, and `>` redirects stdout. */

/** `tree`: all that the last path on the disk has afterwards. `text`: a part of that file. `has`: a part of a path in that directory. */
export type Writer = {
  readonly line: string;
  readonly tree?: Readonly<Record<string, string>>;
  readonly text?: string;
  readonly has?: string;
  /** It writes keys or private values in clear text. */
  readonly isSecret?: true;
  /** It creates a node, which needs hard links and modes. */
  readonly isNode?: true;
};

export const plainTree = { a: "one", sub: "/", "sub/照片": "two" };

const age = "age-encryption.org";
const backup = "identity.key";

export const writers: readonly Writer[] = [
  { line: "share get plain -o @/plain", tree: plainTree },
  { line: "share get plain --replace -o @/plain", tree: plainTree },
  { line: "share get note -o @/note", text: "a note" },
  { line: "share get closed -o @/closed", tree: { key: "SECRET" }, isSecret: true },
  { line: "share export note @/note.car", text: "a note" },
  { line: "run --in ./plain --out @/results -- cp -RL plain/a plain/sub .", tree: plainTree },
  { line: "backup @/node.backup", text: backup, isSecret: true },
  { line: "backup - > @/redirected.backup", text: backup, isSecret: true },
  { line: "backup --recipient KEY @/node.age", text: age },
  { line: "backup --recipient KEY @/node.age", text: age },
  { line: "backup --to @/backups", has: ".backup", isSecret: true },
  { line: "backup --recipient KEY --keep 1 --to @/backups", has: ".backup.age" },
  { line: "export @/all.jsonl", text: "SECRET", isSecret: true },
  { line: "export -n default @/public.jsonl", text: "PUBLIC" },
  { line: "export --recipient KEY @/all.age", text: age },
  { line: "kv export @/keys.jsonl", text: "PUBLIC" },
  { line: "kv export -n @pay @/pay.jsonl", text: "SECRET", isSecret: true },
  { line: "kv get key -o @/value", text: "PUBLIC" },
  { line: "kv get -n @pay key -o @/pay", text: "SECRET", isSecret: true },
  { line: "doc export doc -o @/doc", text: "a note" },
  { line: "doc export -n @pay doc -o @/pay-doc", text: "SECRET", isSecret: true },
  { line: "doc edit doc @/edited", text: "a note" },
  { line: "doc edit -n @pay doc @/pay-edited", text: "SECRET", isSecret: true },
  { line: "trace key --otlp @/trace", text: "resourceSpans" },
  { line: "network root-key > @/root-key", text: "\n", isSecret: true },
  { line: "init --data-dir @/new", has: "identity.key", isNode: true },
  { line: "restore ./node.backup --data-dir @/restored", has: "identity.key", isNode: true },
  { line: "testnet run ./scenario.toml --report @/report", has: "latest/report.html" },
];

/** The other commands that take a path. */
export const otherCommands = {
  "the test runs these itself": "folder join, folder restore",
  "change a folder as folder join does": "folder add, folder keep, folder withdraw",
  "write their reports as testnet run does":
    "testnet test, testnet chaos, testnet partition-test, testnet soak, maelstrom test, maelstrom serve",
  "asks the rule for secrets, as backup does": "lend",
  "only read": `testnet check, kv put, kv import, log append, import, service expose, folder explain, folder history, share add,
    share import`,
};
