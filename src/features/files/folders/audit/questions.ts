/** The questions of a folder's audits. Layout: docs/reference/formats/wire.md, "Audits". */
import { badFormat, BinaryReader, BinaryWriter, decodeUtf8 } from "../../../../core/codec.ts";
import type { Amount } from "../../../../durability/amount.ts";
import { durabilityLimits } from "../../../../durability/limits.ts";
import type { Vector } from "../model/vector.ts";

export type AskFolder = (question: Uint8Array) => Promise<Uint8Array>;

/** A path as the asker has it. `id` is the `stateId` of its content, or empty if only a version that covers it will do. */
export type Wanted = { readonly path: string; readonly id: string; readonly vector: Vector };

/** `unheard`: it lacks the entry too. */
const verdicts = ["has", "due", "declined", "unheard"] as const;
export type Verdict = (typeof verdicts)[number];
export type Finding = { readonly verdict: Verdict; readonly doneBytes: number };

/** `next` continues the list, and is 0 at its end. The amounts are of the gaps after this page. */
export type GapPage = {
  readonly paths: readonly string[];
  readonly next: number;
  readonly due: Amount;
  readonly declined: Amount;
};

export type Answerer = {
  page(after: number, withDeclined: boolean): GapPage;
  find(wanted: Wanted): Finding;
};

const kinds = { gaps: 0, paths: 1 } as const;

const readText = (reader: BinaryReader): string =>
  decodeUtf8(reader.prefixed(durabilityLimits.textBytesMax));
const readAmount = (reader: BinaryReader): Amount => ({ items: reader.u48(), bytes: reader.u48() });

function checkSize(message: Uint8Array): BinaryReader {
  if (message.length > 4 * durabilityLimits.questionBytes) badFormat("too many paths");
  return new BinaryReader(message);
}

export async function askGaps(
  ask: AskFolder,
  after: number,
  withDeclined: boolean,
): Promise<GapPage> {
  const question = new BinaryWriter().u8(kinds.gaps).u48(after).u8(Number(withDeclined));
  const reader = checkSize(await ask(question.finish()));
  const [next, due, declined] = [reader.u48(), readAmount(reader), readAmount(reader)];
  if (next !== 0 && next <= after) badFormat("a list of paths that does not advance");
  const paths: string[] = [];
  while (reader.remaining > 0) paths.push(readText(reader));
  return { paths, next, due, declined };
}

export async function askPaths(ask: AskFolder, all: readonly Wanted[]): Promise<Finding[]> {
  const findings: Finding[] = [];
  for (let next = 0; next < all.length;) {
    const out = new BinaryWriter().u8(kinds.paths);
    while (next < all.length && out.length < durabilityLimits.questionBytes) {
      const { path, id, vector } = all[next++]!;
      out.prefixedText(path).prefixedText(id).u16(Object.keys(vector).length);
      for (const text of Object.entries(vector).flat()) out.prefixedText(text);
    }
    const reader = new BinaryReader(await ask(out.finish()));
    while (findings.length < next) {
      const verdict = verdicts[reader.u8()] ?? badFormat("an unknown verdict");
      findings.push({ verdict, doneBytes: reader.u48() });
    }
    reader.end();
  }
  return findings;
}

export async function answerQuestion(
  answerer: Answerer,
  question: Uint8Array,
  breathe: () => Promise<void>,
): Promise<Uint8Array> {
  const reader = checkSize(question);
  const kind = reader.u8();
  if (kind === kinds.gaps) {
    const { paths, next, due, declined } = answerer.page(reader.u48(), reader.u8() === 1);
    const out = new BinaryWriter().u48(next);
    for (const { items, bytes } of [due, declined]) out.u48(items).u48(Math.min(bytes, 2 ** 46));
    for (const path of paths) out.prefixedText(path);
    return out.finish();
  }
  if (kind !== kinds.paths) badFormat("an unknown question");
  const findings: Finding[] = [];
  while (reader.remaining > 0) {
    const [path, id, length] = [readText(reader), readText(reader), reader.u16()];
    const stamps = Array.from({ length }, () => [readText(reader), readText(reader)] as const);
    findings.push(answerer.find({ path, id, vector: Object.fromEntries(stamps) }));
    await breathe();
  }
  const out = new BinaryWriter();
  for (const { verdict, doneBytes } of findings) out.u8(verdicts.indexOf(verdict)).u48(doneBytes);
  return out.finish();
}
