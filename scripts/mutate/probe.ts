/**
 * Runs inside the instrumented program, in every thread and process. Daemons of tests get a plain environment, so the probe talks through
 * two files, whose folder the sandbox writes into its copy of this module.
 */
const folder = "PROBE_FOLDER";
/** Undefined in a browser. */
const fs = globalThis.process?.getBuiltinModule?.("node:fs");
/** Tests replace these functions, to count or fail the program's calls. */
const { appendFileSync, readFileSync } = fs ?? {};

/** Vite and Node can each load this module into one thread. */
const shared = globalThis as { $probeState?: { flipped: Uint8Array; active: number } };
const state = (shared.$probeState ??= { flipped: new Uint8Array(2 ** 20), active: readActive() });
const { flipped } = state;

/** Notes the mutant that would flip this evaluation, and flips it if that is the active one. */
export function $probe(condition: number, value: unknown): unknown {
  const mutant = 2 * condition + (value ? 0 : 1);
  if (flipped[mutant] === 0) {
    flipped[mutant] = 1;
    note(`${mutant}`);
  }
  return mutant === state.active ? !value : value;
}

/** Takes the mutant that is active now, and attributes the flips that follow to this test file. */
export function beginTestFile(path: string): void {
  state.active = readActive();
  flipped.fill(0);
  note(`#${path}`);
}

function readActive(): number {
  return Number(unlessConfined(() => readFileSync?.(`${folder}/active`, "utf8")));
}

function note(line: string): void {
  unlessConfined(() => appendFileSync?.(`${folder}/flips`, `${line}\n`));
}

/** A process of another user, or one with a limit on files, runs without a mutant, and reaches none. */
function unlessConfined<T>(access: () => T): T | undefined {
  try {
    return access();
  } catch {
    return undefined;
  }
}
