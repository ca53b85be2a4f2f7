import { PassThrough, Writable } from "node:stream";
import { expect, test } from "vitest";
import { CommandContext } from "../../../../src/cli/context.ts";
import type { Io } from "../../../../src/cli/output.ts";
import type { CoterieError } from "../../../../src/core/errors.ts";
import { remove } from "../../../../src/features/data/namespaces/remove-command.ts";

type Story = {
  /** The holders that are away at each request. The last list stays. */
  away?: string[][];
  /** Without answers, there is no terminal. */
  answers?: string[];
  yes?: boolean;
  json?: boolean;
  keptHere?: string;
  retentionMs?: number;
};

/** Returns the requests and the questions in their order, and what was printed. */
async function play({ away = [[]], answers, yes = false, json = false, ...facts }: Story) {
  const steps: string[] = [];
  let printed = "";
  const isTTY = answers !== undefined;
  const stdin = Object.assign(new PassThrough(), { isTTY });
  const write = (chunk: Buffer, _encoding: string, done: () => void): void => {
    printed += chunk.toString();
    if (chunk.includes("[y/N]")) {
      steps.push("ask");
      setImmediate(() => stdin.write(`${answers!.shift() ?? "n"}\n`));
    }
    done();
  };
  const screen = Object.assign(new Writable({ write }), { isTTY });
  const io = { stdin, stdout: screen, stderr: screen, env: {}, script: "" } as unknown as Io;
  const request = async (_route: string, input: { ns: string; query: { dryRun: boolean } }) => {
    steps.push(`${input.query.dryRun ? "count" : "remove"} ${input.ns}`);
    const absent = away.length > 1 ? away.shift()! : away[0]!;
    const holders = ["bob", "nas"].map((name) => {
      return { name, peerId: name, online: true, isCounted: !absent.includes(name) };
    });
    return { name: "@a", id: "1f", creator: "ann", values: 1, bytes: 1, holders, ...facts };
  };
  const call = new CommandContext(io, { json });
  Object.defineProperty(call, "client", { value: { request } });
  await remove(call, "@a", yes).catch((error: CoterieError) => steps.push(error.code));
  return { steps: steps.join(", "), printed };
}

test.each<[string, Story, string]>([
  ["with --yes", { yes: true, answers: [] }, "remove @a"],
  ["in a script", {}, "count @a, USAGE"],
  ["after a no", { answers: ["n"] }, "count @a, ask, ABORTED"],
  ["after a yes", { answers: ["y"] }, "count @a, ask, remove @a.1f"],
  [
    "while a holder stays away",
    { answers: ["y"], away: [["nas"]] },
    "count @a, ask, count @a.1f, remove @a.1f",
  ],
  [
    "when one holder returns as another leaves",
    { answers: ["y", "n"], away: [["nas"], ["bob"]] },
    "count @a, ask, count @a.1f, ask, ABORTED",
  ],
])("a namespace is removed only with consent to what is lost: %s", async (_, story, steps) => {
  expect((await play(story)).steps).toBe(steps);
});

test("a removal says if this node keeps its copy", async () => {
  expect((await play({ yes: true })).printed).toMatch(/removed @a\n$/);
  expect((await play({ yes: true, keptHere: "no room" })).printed).toContain("its copy: no room");
  expect(JSON.parse((await play({ yes: true, json: true })).printed)).toMatchObject({ id: "1f" });
});

test("the question calls a removal final only if no holder retains a copy", async () => {
  const final = "This cannot be undone";
  expect((await play({ answers: [], retentionMs: 0 })).printed).toContain(final);
  expect((await play({ answers: [], retentionMs: 86_400_000 })).printed).not.toContain(final);
});
