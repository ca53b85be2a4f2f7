/** No flag is ignored: its command reads it, and refuses it where it has no effect. */
import { fileURLToPath } from "node:url";
import { getCallSites } from "node:util";
import { beforeAll, expect, test, vi } from "vitest";
import { Command } from "../../src/cli/command.ts";
import { ignoredFlags } from "../../src/cli/ignored-flags.ts";
import { createProgram } from "../../src/cli/main.ts";
import { processIo } from "../../src/cli/output.ts";
import { commands } from "../../src/commands.ts";
import { codedError } from "../support/coded-error.ts";
import { namesReadBy } from "./names-read.ts";

const namesRead = new Map<Command, ReadonlySet<string>>();

async function loadAll(command: Command): Promise<void> {
  await command.load();
  for (const each of command.commands) await loadAll(each as Command);
}

beforeAll(async () => {
  const spies = (["run", "runWithPrefix"] as const).map((method) => {
    const original = Command.prototype[method] as (handler: unknown) => Command;
    return vi.spyOn(Command.prototype, method).mockImplementation(function (
      this: Command,
      handler: (...given: never) => unknown,
    ) {
      original.call(this, handler);
      const caller = getCallSites().find(
        ({ scriptName }) => !/node_modules|\.test\./.test(scriptName),
      );
      namesRead.set(this, namesReadBy(handler, fileURLToPath(caller!.scriptName)));
      return this;
    });
  });
  await loadAll(createProgram(commands, processIo()));
  for (const spy of spies) spy.mockRestore();
});

function namesOf(path: string): ReadonlySet<string> {
  return [...namesRead].find(([command]) => command.path === path)![1];
}

/** Returns `COMMAND --flag` for each flag that nothing reads. */
function unreadFlags(command: Command, names: ReadonlySet<string>): string[] {
  const unread = command.options.filter((option) => !names.has(option.attributeName()));
  return unread.map(({ long, short }) => `${command.path} ${long ?? short}`);
}

test("every flag is read by its command", () => {
  expect(namesRead.size).toBeGreaterThan(150);
  const unread = [...namesRead].flatMap(([command, names]) => {
    // This command hands its options to another process.
    const inRouter = command.path === "maelstrom test" ? namesOf("testnet router") : [];
    return unreadFlags(command, new Set([...names, ...inRouter]));
  });
  expect(unread).toEqual([]);
});

test("a flag that only a neighbouring command reads is found", () => {
  const command = new Command().command("del");
  command.option("-n, --namespace <name>").option("--before <position>").option("--limit <n>");
  expect(unreadFlags(command, namesOf("log del"))).toEqual(["del --before", "del --limit"]);
});

test("every command prints JSON for --json, except those that relay data or serve other commands", () => {
  const others = [...namesRead]
    .filter(([, names]) => !names.has("printJson") && !names.has("printJsonLine"))
    .filter(([, names]) => !names.has('{"items":[')) // Listings write their JSON page by page.
    .map(([{ path }]) => path);
  const raw = ["complete", "jobs logs", "lease run", "service connect", "share cat"];
  const testnet = ["exec", "logs", "reaper", "router", "switch", "forwarder"];
  expect(new Set(others)).toEqual(new Set([...raw, ...testnet.map((name) => `testnet ${name}`)]));
});

async function parse(line: string): Promise<unknown> {
  const root = createProgram(commands, processIo());
  await root.parseAsync(line.split(" "), { from: "user" });
  return root.invocation;
}

test("the table of ignored flags names only flags that exist", () => {
  for (const [path, rows] of Object.entries(ignoredFlags)) {
    const command = [...namesRead.keys()].find((each) => each.path === path);
    const flags = rows.flatMap(([names]) => names.split(" "));
    expect(
      [
        ...(command?.options.map(({ long }) => long) ?? []),
        ...(command?.registeredArguments.map((each) => `[${each.name()}]`) ?? []),
      ],
      path,
    ).toEqual(expect.arrayContaining(flags));
  }
});

test.each([
  ["up --check -d", "--detach has no effect with --check", "up --check --no-create"],
  ["up -d --lifeline", "--lifeline has no effect with --detach", "up --lifeline"],
  ["status --check --interval 1s", "--interval has no effect with --check", "status --check"],
  ["status --interval 1s", "--interval has no effect without --watch", "status -w --interval 1s"],
  ["invite ls --admin", "--admin has no effect with ls", "invite --admin"],
  ["--json invite --qr", "--qr has no effect with --json", "invite --qr"],
  ["members remove a --tag b", "--tag has no effect with remove", "members ls a --tag b"],
  ["members --wait", "--wait has no effect in a listing", "members promote a --wait"],
  ["members tag a --void", "--void has no effect with tag", "members remove a --void"],
  [
    "members -w --addresses",
    "--addresses has no effect with --watch",
    "members -w --addresses --json",
  ],
  ["peers --gossip --providers a", "--gossip has no effect with --providers", "peers --gossip"],
  ["peers --dht --find a", "--dht has no effect with --find", "peers --dht"],
  ["set ls -l", "--long has no effect without the name of a set", "set ls a -l"],
  [
    "log append a - --lines --file f",
    "--file has no effect when - reads stdin",
    "log append - --lines --file f",
  ],
  ["log tail a -f --before b", "--before has no effect with --follow", "log tail a --before b"],
  [
    "service expose a --unix s --remote",
    "--remote has no effect with --unix",
    "service expose a --tcp 1 --remote",
  ],
  [
    "service forward a --remove --policy round-robin",
    "--policy has no effect with --remove",
    "service forward a --remove",
  ],
  ["share add - --links keep", "--links has no effect when - reads stdin", "share add -"],
  [
    "run --replace -- true",
    "--replace has no effect without --out",
    "run --replace --out o -- true",
  ],
  [
    "testnet link 0 1 --clear --stall",
    "--stall has no effect with --clear",
    "testnet link 0 1 --stall",
  ],
  [
    "testnet partition-test --split 2-3 --nodes 9",
    "--nodes has no effect with --split",
    "testnet partition-test --split 2-3",
  ],
  [
    "maelstrom test --bin b --nemesis-interval 1",
    "--nemesis-interval has no effect without --nemesis",
    "maelstrom test --bin b",
  ],
  ["status --check -v", "--verbose has no effect with --check", "status -v"],
  ["members remove a b", '"b" has no effect with remove', "members tag a b"],
  ["invite ls a", '"a" has no effect with ls', "invite revoke a"],
  [
    "run --each d -d --label -- cat {}",
    "--label has no effect with --detach",
    "run --each d --label -- cat {}",
  ],
  [
    "service expose a --tcp 1 --host-header h",
    "--host-header has no effect without --http or --health",
    "service expose a --tcp 1 --http --host-header h",
  ],
  [
    "testnet up --no-daemon --connections 2",
    "--connections has no effect with --no-daemon",
    "testnet up --connections 2",
  ],
  [
    "testnet partition-test --split 2-3 --kinds ring",
    "--kinds has no effect with --split",
    "testnet partition-test --kinds ring",
  ],
  [
    "maelstrom test --latency-dist uniform",
    "--latency-dist has no effect without --latency",
    "maelstrom test --latency 5 --latency-dist uniform",
  ],
  [
    "maelstrom test --nodes n0 --node-count 2",
    "--nodes has no effect with --node-count",
    "maelstrom test --nodes n0",
  ],
  [
    "kv del --prefix a --prefix b",
    "--prefix is given twice, but takes only one value",
    "kv del --prefix a --prefix a",
  ],
  [
    "kv put -n a k v --namespace=b",
    "--namespace is given twice, but takes only one value",
    "--timeout 1s kv put k v --timeout 2s",
  ],
  [
    "testnet chaos --faults kill --faults pause",
    "--faults is given twice, but takes only one value",
    "sync --with a --with b",
  ],
])("%s is refused, since %s", async (line, problem, harmless) => {
  expect((await codedError(() => parse(line), "USAGE")).message).toBe(problem);
  expect(await parse(harmless)).toBeDefined();
});
