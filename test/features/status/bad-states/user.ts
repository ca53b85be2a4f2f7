/** A user who reads `status` on a terminal, and pastes its commands into a shell. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { stripVTControlCharacters } from "node:util";
import { expect, onTestFinished } from "vitest";
import { runOnTerminal } from "../../../../harness/cli-terminal.ts";
import { plainEnvironment, program } from "../../../../harness/daemon-process.ts";
import { quote } from "../../../../src/host/platform/shell.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import type { Home } from "./home.ts";

export type Screen = {
  readonly text: string;
  /** Each problem with its fix, as printed. */
  readonly problems: readonly string[];
};

/** A problem begins at the margin, and its fix is indented. The verdict at the top is a problem if it has a fix. */
export async function statusOf(home: Home, name: string): Promise<Screen> {
  const { out, err } = await runOnTerminal(["status"], home.dataDirOf(name));
  const text = stripVTControlCharacters(out + err);
  if (out === "") return { text, problems: [text.replace(/^coterie: /, "")] };
  const [verdict = ""] = text.split(/^\S+ in network /m);
  const [, list = ""] = text.split("\nPROBLEMS\n");
  const entries = list.match(/(?:^\S.*\n)+(?:^ .*\n)*/gm) ?? [];
  return { text, problems: /^ /m.test(verdict) ? [verdict, ...entries] : entries };
}

/** A command ends with its line, or at a semicolon. */
export const commandsIn = (text: string): string[] =>
  text.match(/(?<=\s)coterie [-a-z][^;\n]*/g) ?? [];

export type Paste = {
  /** The member whose shell it is, for a command that the advice sends to another machine. */
  readonly on?: string;
  /** What the user chooses for the capitalized words that no program could know, such as `SIZE`. */
  readonly choices?: Readonly<Record<string, string>>;
  /** What the user types at each question, in order. */
  readonly answers?: readonly string[];
  /** A command that only diagnoses fails while the problem lasts. */
  readonly exitCode?: number;
  /** For a command that keeps running, what it prints when it is ready. */
  readonly until?: RegExp;
};

const endsWithinMs = 60_000;
const question = /(?:\[y\/N\]|:) $/;

/** Runs the line in a shell on a terminal of its own, and returns what it has printed. */
export async function paste(home: Home, line: string, how: Paste): Promise<string> {
  const { on, choices = {}, exitCode = 0, until } = how;
  const answers = [...(how.answers ?? [])];
  const bin = temporaryFolder();
  const launcher = `#!/bin/sh\nexec ${quote(process.execPath)} ${quote(program)} "$@"\n`;
  writeFileSync(join(bin, "coterie"), launcher, { mode: 0o755 });
  const plain = plainEnvironment();
  const env = {
    ...plain,
    PATH: bin + delimiter + plain["PATH"],
    SHELL: "/bin/sh",
    HOME: bin,
    COTERIE_DATA_DIR: on === undefined ? undefined : home.dataDirOf(on),
  };
  const typed = line.replaceAll(/\b[A-Z]{4,}\b/g, (word) =>
    word in choices ? quote(choices[word]!) : word,
  );
  const shell = spawn("script", ["-qec", typed, "/dev/null"], { cwd: bin, env });
  const ended = once(shell, "close");
  const timer = setTimeout(() => shell.kill(), endsWithinMs);
  onTestFinished(() => void shell.kill());
  const ready = Promise.withResolvers<[number]>();
  let printed = "";
  shell.stdout.setEncoding("utf8").on("data", (chunk: string) => {
    printed += stripVTControlCharacters(chunk);
    if (until?.test(printed)) ready.resolve([0]);
    if (answers.length > 0 && question.test(printed)) shell.stdin.write(`${answers.shift()}\r`);
  });
  const [code] = await Promise.race([ended, ready.promise]);
  clearTimeout(timer);
  expect(code, `${typed}\n${printed}`).toBe(exitCode);
  return printed;
}
