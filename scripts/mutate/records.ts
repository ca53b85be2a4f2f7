/** What earlier runs have found. Each result is appended at once, so a run can be interrupted anywhere. */
import { appendFileSync, existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ifPresent } from "../../src/host/files.ts";
import { keyOf, type Mutant, shortHash } from "./mutants.ts";
import type { FileResult, TestFile } from "./vitest-child.ts";

/** `version` is the hash of the file. */
export type Test = TestFile & { readonly version: string };

/** A run of a test file without a mutant. */
export type Survey = FileResult & {
  readonly version: string;
  /** Names the list of the mutants that existed then. */
  readonly list: string;
  /** A bit for each mutant in that list, in base64: whether it would have changed a condition's value. */
  readonly flips: string;
};

/** A run of a test file with a mutant. */
export type Trial = {
  readonly mutant: string;
  readonly mutantVersion: string;
  readonly test: string;
  readonly testVersion: string;
  /** The test that failed, if one did. */
  readonly caughtBy?: string;
};

export class Records {
  readonly #folder: string;
  readonly #mutants: readonly Mutant[];
  readonly #surveys = new Map<string, Survey>();
  readonly #lists = new Map<string, Map<string, number>>();
  readonly #bits = new WeakMap<Survey, Buffer>();
  readonly trials: Trial[];

  /** `mutants` are all of the checkout. */
  constructor(folder: string, mutants: readonly Mutant[]) {
    this.#folder = folder;
    this.#mutants = mutants;
    for (const survey of this.#read<Survey>("surveys"))
      this.#surveys.set(`${survey.path} ${survey.version}`, survey);
    this.trials = this.#read("trials");
  }

  surveyOf({ path, version }: Test): Survey | undefined {
    return this.#surveys.get(`${path} ${version}`);
  }

  /** Undefined if the mutant is newer than the survey. */
  flips(survey: Survey, mutant: Mutant): boolean | undefined {
    const index = this.#list(survey.list).get(keyOf(mutant));
    if (index === undefined) return undefined;
    if (!this.#bits.has(survey)) this.#bits.set(survey, Buffer.from(survey.flips, "base64"));
    return ((this.#bits.get(survey)![index >> 3]! >> (index & 7)) & 1) === 1;
  }

  addSurvey({ version }: Test, result: FileResult, flipped: ReadonlySet<number>): void {
    const bits = Buffer.alloc(Math.ceil(this.#mutants.length / 8));
    for (const [index, { id }] of this.#mutants.entries())
      if (flipped.has(id)) bits[index >> 3]! |= 1 << (index & 7);
    const survey = { ...result, version, list: this.#saveList(), flips: bits.toString("base64") };
    this.#surveys.set(`${survey.path} ${version}`, survey);
    this.#append("surveys", survey);
  }

  addTrial(trial: Trial): void {
    this.trials.push(trial);
    this.#append("trials", trial);
  }

  #saveList(): string {
    const text = this.#mutants.map(keyOf).join("\n");
    const name = shortHash(text);
    const path = join(this.#folder, `${name}.txt`);
    if (!existsSync(path)) {
      writeFileSync(`${path}.${process.pid}`, text);
      renameSync(`${path}.${process.pid}`, path);
    }
    return name;
  }

  #list(name: string): Map<string, number> {
    if (!this.#lists.has(name)) {
      const keys = readFileSync(join(this.#folder, `${name}.txt`), "utf8").split("\n");
      this.#lists.set(name, new Map(keys.map((key, index) => [key, index])));
    }
    return this.#lists.get(name)!;
  }

  /** The line break comes first, so that a line that a full disk has cut does not spoil the next. */
  #append(name: string, record: object): void {
    appendFileSync(join(this.#folder, `${name}.jsonl`), `\n${JSON.stringify(record)}`);
  }

  #read<T>(name: string): T[] {
    const text = ifPresent(() => readFileSync(join(this.#folder, `${name}.jsonl`), "utf8"), "");
    return text.split("\n").flatMap((line) => (line.endsWith("}") ? (JSON.parse(line) as T) : []));
  }
}
