/**
 * `npm run bench -- keystrokes [--release COMMIT] [--rounds N]` measures how long a keystroke takes through `TextBinding` to an editor on
 * another member. This checkout and a release take turns, each with its own library and daemons.
 */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseFlags } from "../../scripts/flags.ts";
import { percentile } from "../../src/core/percentile.ts";
import { buildRelease, lastRelease } from "../../harness/releases/build.ts";
import { type BoundText, openEditorOf } from "../../harness/releases/editor-library.ts";
import { launchPair } from "../../harness/daemon-pair.ts";
import { root, until } from "../../harness/daemon-process.ts";
import {
  type Measurement,
  report,
  wholeNumber,
  withTemporaryFolder,
} from "../support/measurement.ts";
import { takeTurns } from "../support/taking-turns.ts";

const { values } = parseFlags({
  options: {
    release: { type: "string", default: lastRelease },
    rounds: { type: "string", default: "40" },
  },
});
const rounds = wholeNumber("--rounds", values.rounds, 1);
const keysPerRound = 10;
/** Longer than the time for which the binding collects keystrokes. */
const pauseMs = 130;
const page = "Each member of the group has a copy of these minutes.\n".repeat(400);

type Side = { readonly typist: BoundText; readonly reader: BoundText };

async function openSide(folder: string, build: string, stack: AsyncDisposableStack): Promise<Side> {
  const editors: BoundText[] = [];
  for (const daemon of Object.values(await launchPair(folder, [], build))) {
    stack.defer(() => daemon.kill());
    const editor = await openEditorOf(build, daemon.client, "minutes");
    stack.defer(() => editor.binding.destroy());
    editors.push(editor);
  }
  const [typist, reader] = [editors[0]!, editors[1]!];
  typist.text.insert(0, page);
  await until("the other editor has the text", () => reader.text.length === page.length);
  return { typist, reader };
}

/** Types a word at a new place, and returns the median latency of its keys. */
async function typeWord({ typist, reader }: Side): Promise<number> {
  const start = (typist.text.length * 7_919) % page.length;
  const times: number[] = [];
  for (let index = 0; index < keysPerRound; index++) {
    await sleep(pauseMs);
    const shown = Promise.withResolvers<number>();
    const onChange = (): void => shown.resolve(performance.now());
    const timer = setTimeout(() => shown.reject(new Error("a keystroke has not arrived")), 25_000);
    reader.text.observe(onChange);
    const typedAt = performance.now();
    typist.text.insert(start + index, "x");
    times.push((await shown.promise) - typedAt);
    reader.text.unobserve(onChange);
    clearTimeout(timer);
  }
  return percentile(times, 50);
}

async function* measure(sides: readonly Side[]): AsyncGenerator<Measurement> {
  await takeTurns(sides, 2, typeWord); // Both sides compile their code first.
  const [ours, theirs] = await takeTurns(sides, rounds, typeWord);
  const [oursMs, theirsMs] = [percentile(ours, 50), percentile(theirs, 50)];
  const hundredths = (value: number): number => Math.round(value * 100) / 100;
  yield {
    what: `a keystroke to another member, against ${values.release}`,
    wanted: 1.1,
    value: hundredths(oursMs / theirsMs),
    unit: "times",
    details: { "median ms": hundredths(oursMs), "of the release": hundredths(theirsMs) },
  };
}

await withTemporaryFolder(async (folder) => {
  await using stack = new AsyncDisposableStack();
  const ours = await openSide(join(folder, "ours"), root, stack);
  const theirs = await openSide(join(folder, "theirs"), buildRelease(values.release), stack);
  await report(measure([ours, theirs]), { json: false });
});
