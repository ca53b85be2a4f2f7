import { readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import type { Command } from "../../src/cli/command.ts";
import { createProgram } from "../../src/cli/main.ts";
import { processIo } from "../../src/cli/output.ts";
import { CoterieError } from "../../src/core/errors.ts";
import { commands } from "../../src/commands.ts";
import { runOnTerminal, runPiped } from "../../harness/cli-terminal.ts";

async function accepted(...words: string[]) {
  const root = createProgram(commands, processIo());
  await root.parseAsync(words, { from: "user" });
  const command = root.invocation?.command;
  if (command === undefined) throw new Error("no command was selected");
  return { path: command.path, args: command.args, options: command.optsWithGlobals() };
}

async function refusal(...words: string[]): Promise<string> {
  const error: unknown = await accepted(...words).catch((reason: unknown) => reason);
  if (!(error instanceof CoterieError)) throw new Error(`"${words.join(" ")}" was accepted`);
  expect(error.code).toBe("USAGE");
  return `${error.message}; ${error.hint}`;
}

test.each([
  ["run --out=~/x -- true", { out: join(homedir(), "x") }],
  ["run --in=~/x --in=a~ -- true", { in: [join(homedir(), "x"), "a~"] }],
  ["backup --to=~", { to: homedir() }],
  ["testnet status --dir=~/x", { dir: join(homedir(), "x") }],
  ["kv ls --prefix=~/x", { prefix: "~/x" }],
])("a tilde in %s is the home folder only in a path", async (line, options) => {
  expect((await accepted(...line.split(" "))).options).toMatchObject(options);
});

test.each([
  ["up", { create: true, mdns: true }],
  ["up --no-mdns", { create: true, mdns: false }],
  ["ui", { open: true }],
  ["folder add x", { gitignore: true }],
])("what --no-… turns off is otherwise on, as in %s", async (line, options) => {
  expect((await accepted(...line.split(" "))).options).toMatchObject(options);
});

describe("words that are not understood say what was probably meant", () => {
  test.each([
    [["sttaus"], 'unknown command "sttaus"; did you mean "status"?'],
    [["stop"], 'did you mean "down"?'],
    [["put", "k", "v"], 'did you mean "kv put"?'],
    [["kv", "ptu"], 'unknown command "kv ptu"; did you mean "kv put"?'],
    [["rm", "k"], 'did you mean "kv del"?'],
    [["ip"], 'did you mean "id"?'],
    [["set", "del", "fruits"], "missing required argument 'element'"],
    [["record", "del", "task", "field"], "too many arguments"],
    [
      ["kv"],
      '"kv" needs a command: get, put, del, ls, history, undo, watch, import, export; see: coterie help kv',
    ],
    [["zzzzzz"], "see: coterie help"],
    [["status", "--jsn"], "unknown option '--jsn'; did you mean \"--json\"?"],
    [["--jsn"], "unknown option '--jsn'"],
    [["kv", "put", "k", "-x"], "unknown option '-x'; put -- before a value that begins"],
    [["kv", "put", "k", "-5°C"], "see: coterie help kv put"],
    [["kv", "get"], "missing required argument 'key'; see: coterie help kv get"],
    [["kv", "get", "a", "b"], "too many arguments for 'get'"],
    [["kv", "get", "a", "secret"], "but got 2; see"],
    [["status", "--json=yes"], "unknown option '--json=…'"],
    [["up", "--prxy=http://ann:secret@proxy"], "unknown option '--prxy=…';"],
    [["logs", "--tail"], "option '--tail <n>' argument missing"],
    [["logs", "--tail", "many"], "It must be a whole number"],
    [["logs", "--tail", "-1"], "It must be a whole number"],
    [["logs", "--level", "deubg"], "Allowed choices are error, warn, info, debug, trace"],
    [["kv", "get", "k", "-n", "--json"], "option '-n, --namespace <name>' argument missing"],
    [["completion", "bsh"], 'unknown command "completion bsh"; did you mean "completion bash"?'],
    [["invite", "rm", "x"], 'unknown command "invite rm"; did you mean "invite revoke"?'],
    [["schedule", "status"], 'unknown command "schedule status"; did you mean "schedule ls"?'],
    [["autostart", "del"], 'unknown command "autostart del"; did you mean "autostart off"?'],
    [["status", "--timeout", "soon"], "It must be a time such as"],
    [["kv", "nope"], 'unknown command "kv nope"'],
  ])("%j", async (words, message) => {
    expect(await refusal(...words)).toContain(message);
  });
});

test("options of a command may stand before, between and after its arguments", async () => {
  for (const words of [
    ["kv", "get", "-n", "notes", "key"],
    ["kv", "get", "key", "--namespace=notes"],
  ]) {
    expect(await accepted(...words)).toMatchObject({
      args: ["key"],
      options: { namespace: "notes" },
    });
  }
  const counted = { args: ["c", "-1"], options: { namespace: "n" } };
  expect(await accepted("counter", "add", "-n", "n", "c", "-1")).toMatchObject(counted);
  expect(await accepted("counter", "add", "c", "-1", "-n", "n")).toMatchObject(counted);
});

test("help and the version are found after global options with values", async () => {
  for (const words of [["help"], ["help", "kv", "put"], ["kv", "put", "--help"], ["--version"]]) {
    const { code, out } = await runPiped(["--data-dir", "/d", "--timeout", "1h", ...words], "/d");
    expect({ words, code }).toEqual({ words, code: 0 });
    expect(out).toMatch(words.includes("kv") ? /^Usage: coterie kv put/ : /^(?:Usage: )?coterie/);
  }
});

test("words after -- are arguments, whatever they look like", async () => {
  expect((await accepted("kv", "put", "--", "--key", "-5")).args).toEqual(["--key", "-5"]);
  expect((await accepted("kv", "put", "-n", "x", "--", "-k", "--json")).args).toEqual([
    "-k",
    "--json",
  ]);
  expect((await accepted("kv", "put", "k", "-")).args).toEqual(["k", "-"]);
  expect((await accepted("kv", "put", "k", "")).args).toEqual(["k", ""]);
  expect((await accepted("counter", "add", "k", "-5")).args).toEqual(["k", "-5"]);
});

test("testnet exec passes a command on whole", async () => {
  const words = ["kv", "put", "--json", "--", "-a"];
  for (const before of [["3"], ["--dir", "/d", "3"], ["3", "--dir", "/d"]]) {
    const { path, args } = await accepted("testnet", "exec", ...before, "--", ...words);
    expect({ path, args }).toEqual({ path: "testnet exec", args: ["3", ...words] });
  }
});

test("a repeatable option keeps all its values", async () => {
  const { options } = await accepted("up", "--listen", "/a", "--listen=/b");
  expect(options["listen"]).toEqual(["/a", "/b"]);
});

test("an error stays one line of readable length, whatever was given", async () => {
  const long = "x".repeat(100_000);
  for (const words of [
    [long],
    ["kv", long],
    ["top", long],
    ["status", `--${long}`],
    ["logs", "--tail", long],
  ]) {
    const line = await refusal(...words);
    expect(line.length).toBeLessThan(300);
    expect(line).not.toContain("\n");
  }
});

test("names of the language's own are unknown options like others", async () => {
  for (const name of ["__proto__", "constructor", "toString"]) {
    expect(await refusal("status", `--${name}`)).toContain("unknown option");
    expect(await refusal(name)).toContain("unknown command");
  }
});

test("the list of commands loads nothing but itself", () => {
  const list = join(import.meta.dirname, "../../src/commands.ts");
  expect(readFileSync(list, "utf8")).not.toMatch(/^(?:import|export) (?!type\b).*\bfrom\b/m);
});

/** All commands that do something. */
async function leaves(command: Command): Promise<Command[]> {
  await command.load();
  const below = await Promise.all(command.commands.map((each) => leaves(each as Command)));
  return below.length === 0 ? [command] : below.flat();
}
const all = await leaves(createProgram(commands, processIo()));

describe("the commands", () => {
  test("take global options anywhere, and negative numbers as arguments", async () => {
    const globals = ["--data-dir", "/d", "--timeout", "1h", "--json", "--debug"];
    for (const { path, registeredArguments } of all) {
      const args = registeredArguments.map((argument) => {
        return argument.argChoices?.at(-1) ?? (argument.name() === "offset" ? "-1s" : "-1");
      });
      const words = [...path.split(" "), ...args];
      for (let at = 0; at <= words.length; at++) {
        const found = await accepted(...words.toSpliced(at, 0, ...globals));
        const options = { dataDir: "/d", timeout: 3_600_000, json: true, debug: true };
        expect(found).toMatchObject({ path, args, options });
      }
    }
  });

  test("take every time in the same forms", async () => {
    const times = { "500ms": 500, "30s": 30_000, "1.5m": 90_000, "1h": 3_600_000 };
    const timed = all.flatMap((command) =>
      command.options
        .filter(({ flags }) => /<time>/.test(flags))
        .map((option) => ({ command, option })),
    );
    expect(timed.length).toBeGreaterThan(5);
    for (const { command, option } of timed) {
      for (const [text, ms] of Object.entries(times)) {
        const words = [...command.path.split(" "), `${option.long}=${text}`];
        if (option.long === "--interval") words.push("--watch");
        const required = command.registeredArguments.filter((argument) => argument.required);
        const args = required.map(({ argChoices }) => argChoices?.[0] ?? "1");
        const { options } = await accepted(...words, ...args);
        expect(options[option.attributeName()], words.join(" ")).toBe(ms);
      }
    }
  });

  test("of testnets take a number of nodes as both -n and --nodes", async () => {
    const counting = all.filter(
      ({ path, options }) =>
        path.startsWith("testnet ") &&
        options.some(({ flags, description }) =>
          /^-n\b|--node|how many nodes/m.test(`${flags}\n${description}`),
        ),
    );
    expect(counting.length).toBeGreaterThan(4);
    for (const { path } of counting) {
      for (const flag of ["-n", "--nodes"])
        expect(await accepted(...path.split(" "), flag, "7")).toMatchObject({
          path,
          options: { nodes: 7 },
        });
    }
  });

  test("are all listed where one is missing, except the hidden ones", () => {
    for (const group of new Set(all.map(({ parent }) => parent as Command))) {
      if (group.parent === null) continue;
      const names = group.commands
        .filter((each) => each.summary() !== "")
        .map((each) => each.name());
      const message = `"${group.path}" needs a command: ${names.join(", ")}`;
      expect(() => group.help({ error: true })).toThrow(expect.objectContaining({ message }));
    }
  });

  test("mean the same by one option name or letter everywhere", () => {
    const letters = new Map<string, string>();
    // Published exercises dictate the letters of this command.
    const own = all.filter(({ path }) => path !== "maelstrom test");
    const options = own.flatMap((command) =>
      // Testnet commands take no namespace, and their -n is the number of nodes.
      command.options.filter(
        ({ long }) => !(command.path.startsWith("testnet ") && long === "--nodes"),
      ),
    );
    for (const { short, long } of options) {
      if (short === undefined || long === undefined) continue;
      expect(letters.get(short) ?? long, short).toBe(long);
      letters.set(short, long);
    }
  });

  test.each(all.map((command) => [command.path, command] as const))(
    "%s has help within 80 columns",
    (path, command) => {
      const help = command.helpInformation();
      expect(help).toContain(`Usage: coterie ${path}`);
      for (const { long, short, description } of command.options) {
        expect(help).toContain(long ?? short);
        expect(description).not.toBe("");
      }
      const [text = ""] = help.split("\nExamples:");
      for (const line of text.split("\n")) expect(line.length).toBeLessThanOrEqual(80);
    },
  );

  const examples = all.flatMap((command) =>
    (command.helpInformation().split("\nExamples:\n")[1] ?? "")
      .split("\n")
      .filter((line) => line !== "")
      .map((line) => [line.trim(), command] as const),
  );
  test.each(examples)("the example `%s` can be parsed", async (example, command) => {
    const part = example.split(/ \| | && /).find((each) => each.startsWith("coterie "));
    const words = (part ?? "").replace(/ [<>] .*/, "").match(/'[^']*'|\S+/g) ?? [];
    const { path } = await accepted(...words.slice(1).map((word) => word.replaceAll("'", "")));
    expect(path).toBe(command.path);
  });
});

test("the root help begins with a newcomer's commands and ends with the exit codes", async () => {
  expect((await runPiped(["help", "--all"], "/d")).out).toMatch(
    /^(?:.+\n\n){2}Start here:\n[^]*\n\nExit codes: .*\n.*\n$/,
  );
});

test.each([[[]], [["help"]], [["--help"]]])(
  "%j lists only the main commands, on a terminal and in a pipe",
  async (words: string[]) => {
    const { out } = await runOnTerminal(words, "/d");
    const lines = out.split("\n");
    expect(lines.length).toBeLessThan(50);
    expect(lines.filter((line) => line.length > 80)).toEqual([]);
    expect((await runPiped(words, "/d")).out).toBe(out);
    const listed = out.match(/(?<=^ {2})[a-z]+(?= {2,}\w)/gm) ?? [];
    expect(listed).toEqual(Object.values(commands.mainUses!).flat());
    expect(listed.length).toBeLessThanOrEqual(16);
    const steps = out.match(/(?<=^ {2}coterie ).*?(?= +#)/gm) ?? [];
    expect(steps.length).toBeGreaterThan(4);
    for (const step of steps) await accepted(...step.split(" "));
    expect(out).toContain("coterie help --all");
  },
);

test.each(["dht", "gossip"])("help %s leads to the tour of the network", async (topic) => {
  expect((await runPiped(["help", topic], "/d")).out).toContain("how-the-network-works.md");
});

test("help --all names every command", async () => {
  const { out } = await runOnTerminal(["help", "--all"], "/d");
  const names = commands.groups.flatMap((group) => group.commands.map(({ name }) => name));
  expect(out.match(/(?<=^ {2})[a-z-]+/gm)).toEqual(expect.arrayContaining(names));
  expect(out.split("\n").filter((line) => line.length > 80)).toEqual([]);
});

test.each([
  ["hooks", "on"],
  ["shard", "namespace"],
])("help %s finds its command", async (word, command) => {
  expect((await runPiped(["help", word], "/d")).out).toContain(`Usage: coterie ${command} `);
});
