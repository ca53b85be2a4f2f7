import { execFile } from "node:child_process";
import { chmodSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { complete } from "../../src/cli/completion.ts";
import { createProgram } from "../../src/cli/main.ts";
import { processIo } from "../../src/cli/output.ts";
import { commands } from "../../src/commands.ts";
import { program as entry } from "../../harness/daemon-process.ts";
import { run, temporaryFolder } from "../support/cli-process.ts";
import { needsProgram } from "../support/skipping.ts";

const offered = (...words: string[]) => complete(createProgram(commands, processIo()), words);

test("first words and subcommands are offered", async () => {
  const names = commands.groups.flatMap((group) => group.commands.map(({ name }) => name));
  expect(await offered("")).toEqual(expect.arrayContaining(names));
  expect(await offered("st")).toEqual(["status"]);
  expect(await offered("kv", "")).toEqual([
    "get",
    "put",
    "del",
    "ls",
    "history",
    "undo",
    "watch",
    "import",
    "export",
  ]);
  expect(await offered("help", "kv", "p")).toEqual(["put"]);
  expect(await offered("testnet", "")).toContain("chaos");
});

test("the options of the command and those of every command are offered", async () => {
  const options = await offered("kv", "put", "-");
  expect(options).toEqual(expect.arrayContaining(["--json-value", "-n", "--json", "--data-dir"]));
});

test("choices are offered, and options with their values are stepped over", async () => {
  expect(await offered("logs", "--level", "")).toEqual(["error", "warn", "info", "debug", "trace"]);
  expect(await offered("completion", "")).toEqual(["bash", "zsh", "fish"]);
  expect(await offered("--data-dir", "/kv", "--json", "kv", "im")).toEqual(["import"]);
  expect(await offered("kv", "get", "key", "")).toEqual([]);
});

const folder = temporaryFolder();
afterAll(() => folder[Symbol.dispose]());
beforeAll(() => {
  const program = join(folder.path, "coterie");
  writeFileSync(program, `#!/bin/sh\nexec "${process.execPath}" "${entry}" "$@"\n`);
  chmodSync(program, 0o755);
});

/** How each shell is asked what it would offer for the last word, with its completion system stubbed. */
const askers: Readonly<Record<string, readonly string[]>> = {
  bash: [
    "--norc",
    "-uc",
    `eval "$(coterie completion bash)"; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _coterie; printf '%s\\n' "\${COMPREPLY[@]-}"`,
    "bash",
  ],
  zsh: [
    "-fc",
    `compdef() { : }; _files() { print FILES }; compadd() { print -rl -- \${(P)2} }
     source <(coterie completion zsh); words=("$@"); CURRENT=$#; _coterie`,
    "zsh",
  ],
  fish: ["-N", "-c", `coterie completion fish | source; complete -C "$argv" | cut -f1`],
};

describe.each(Object.entries(askers))("%s", (shell, asker) => {
  test("asks coterie for the next word", async (context) => {
    needsProgram(context, shell);
    const env = { ...process.env, PATH: `${folder.path}${delimiter}${process.env["PATH"]}` };
    const words = ["coterie", "kv", "p"];
    const { stdout } = await promisify(execFile)(shell, [...asker, ...words], { env });
    expect(stdout.trim().split("\n")).toEqual(["put"]);
  });
});

test("the script is available as JSON", async () => {
  const { out } = await run(["completion", "fish", "--json"]);
  expect(JSON.parse(out)).toMatchObject({ shell: "fish", script: expect.any(String) });
});
