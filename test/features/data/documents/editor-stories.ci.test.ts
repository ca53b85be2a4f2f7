/**
 * Three editors type while their two daemons restart, sleep and go back to snapshots, and while requests get lost. `EDITOR_STORIES` sets
 * the number of stories.
 *
 * A story is first played with characters that are all different, so the final text must have exactly those that nobody deleted, in an
 * order that all have seen. It is then played with a few repeated characters in their place, and must end with the same text in those.
 */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import * as Y from "yjs";
import { documentLimits } from "../../../../src/features/data/documents/limits.ts";
import { bySuite } from "../../../../harness/suite.ts";
import { Editor, Machine, type Request, type World, worldsOfFile } from "./editing-machines.ts";

const newWorld = worldsOfFile();

const weighted = <const Kind extends string>(weight: number, ...kinds: Kind[]) => {
  return { weight, arbitrary: fc.constantFrom(...kinds) };
};
const steps = fc.record({
  who: fc.constantFrom(0, 0, 0, 1, 1, 2, 2),
  kind: fc.oneof(
    weighted(80, "type", "type", "type", "type", "replaceAll", "pasteLines", "appendLines"),
    weighted(70, "send", "send", "receive", "receive", "meet"),
    weighted(36, "loseRequest", "loseReply", "delayRequest", "delayReply"),
    weighted(36, "restart", "sleep", "stepBack", "rollBack", "rollBack", "snapshot"),
    weighted(12, "shareId"),
    weighted(2, "delete"),
    weighted(1, "compact"),
  ),
  place: fc.oneof(fc.nat(1_000), fc.constantFrom(0, -1)),
  removed: fc.constantFrom(0, 0, 0, 1, 2, 5),
  inserted: fc.nat(4),
});
type Step = typeof steps extends fc.Arbitrary<infer T> ? T : never;

/** Every third character needs a surrogate pair. */
const distinct = (number: number): string =>
  String.fromCodePoint(number + (number % 3 === 0 ? 0x20000 : 0x4e00));
const numberOf = (character: string): number =>
  character.codePointAt(0)! - (character.length === 2 ? 0x20000 : 0x4e00);
const alphabets = [["+", "1"], ["的", "了", "😀"], ["a", "a", " "], ["👍"]] as const;

const charactersOf = (text: string): string[] => text.match(/[^\r\n]/gu) ?? [];

/** An editor, and what is on its way to or from its daemon. */
type Author = {
  readonly editor: Editor;
  /** The texts that it has shown. */
  views: string[][];
  awaited?: Request | undefined;
  delayed?: Request | undefined;
};

class Story {
  /** For each character that must be in the final text or was deleted, the editor that typed it and those that deleted it. */
  readonly fates = new Map<string, { by?: Author | undefined; deletedBy: Set<Author> }>();
  /** The texts of the daemons. */
  readonly views: string[][] = [];
  /** Characters that daemons have accepted twice. Only a rollback or a late request can hide the first arrival from the editor. */
  readonly repeated = new Set<string>();
  /** Characters that an editor has removed and inserted again in one change. */
  rewritten = new Set<string>();
  readonly authors: Author[];
  lineFeeds = 0;
  readonly #accepted = new Set<string>();
  readonly #requests: { author: Author; start: string; isLost: boolean }[] = [];
  readonly #machines: Machine[];
  /** Gets every write at once, so what a rollback forgets comes back. */
  readonly #nas: Machine;
  readonly #spell: (number: number) => string;
  #count = 0;

  constructor(world: World, spell: (number: number) => string) {
    this.#spell = spell;
    this.#machines = [new Machine("ann", world), new Machine("bob", world)];
    this.#nas = new Machine("nas", world);
    this.authors = [0, 0, 1].map((at) => ({ editor: new Editor(this.#machines[at]!), views: [] }));
    for (const { editor } of this.authors) this.#watch(editor);
  }

  /** Nobody can tell a lost request from one of another editor with the same client id that inserts the same at the same place. */
  get isAmbiguous(): boolean {
    const [lost, others] = [true, false].map((isLost) => {
      return this.#requests.filter((each) => each.isLost === isLost);
    });
    return lost!.some(({ author, start }) => {
      return others!.some((each) => each.author !== author && each.start === start);
    });
  }

  async play(story: readonly Step[]): Promise<string> {
    await this.#machines[0]!.splice(0, 0, this.#newText(6));
    await this.#settle();
    for (const step of story) {
      const author = this.authors[step.who]!;
      await this.#step(author, step);
      author.views.push(charactersOf(author.editor.shown));
    }
    await this.#settle();
    return this.#nas.text();
  }

  async #step(author: Author, step: Step): Promise<void> {
    const { editor } = author;
    const { machine } = editor;
    const neighbours = this.authors.filter((each) => each.editor.machine === machine);
    switch (step.kind) {
      case "type":
        return this.#edit(author, step, this.#newText(step.inserted, author));
      case "pasteLines":
        return this.#edit(author, step, this.#newLines(step.inserted, author));
      case "replaceAll":
        return editor.text.doc!.transact(() => {
          for (const place of [step.place, step.place + 3, step.place + 7])
            this.#edit(author, { place, removed: 1 }, this.#newText(2, author));
        });
      case "appendLines":
        await machine.splice((await machine.text()).length, 0, this.#newLines(2));
        return this.#spread(machine);
      case "receive":
        return this.#receive(author);
      case "meet":
        machine.takeFrom(this.#nas);
        return this.#receive(author);
      case "restart":
      case "rollBack":
      case "snapshot":
        if (step.kind !== "snapshot") for (const each of neighbours) this.#cutOff(each);
        return machine[step.kind]();
      case "sleep":
        return machine.stepClock(3_600_000);
      case "stepBack":
        return machine.stepClock(-10_000);
      case "shareId":
        for (const each of neighbours) each.delayed = undefined;
        editor.disconnect();
        return this.#receive(
          author,
          neighbours.find((each) => each !== author)?.editor.copy.client,
        );
      case "compact":
        for (let count = 0; count <= documentLimits.docItemsKept; count++)
          await machine.splice(0, 0, this.#newText(1));
        await machine.idle();
        return this.#spread(machine);
      case "delete":
        return this.#delete(author, step);
      default:
        return this.#send(author, step.kind);
    }
  }

  async #spread(machine: Machine): Promise<void> {
    this.#nas.takeFrom(machine);
    this.views.push(charactersOf(await machine.text()));
  }

  #newText(length: number, by?: Author): string {
    const characters = Array.from({ length }, () => this.#spell(this.#count++));
    for (const character of characters) this.fates.set(character, { by, deletedBy: new Set() });
    return characters.join("");
  }

  #newLines(count: number, by?: Author): string {
    this.lineFeeds += count;
    return Array.from({ length: count }, () => `${this.#newText(2, by)}\r\n`).join("");
  }

  /** Line breaks have no identity, so they are never deleted or split. */
  #edit(author: Author, step: Pick<Step, "place" | "removed">, insert: string): void {
    const { text, shown } = author.editor;
    const places = [...shown.matchAll(/[^\r\n]|$/gu)];
    const first = (step.place + places.length) % places.length;
    text.doc!.transact(() => {
      for (const { index, 0: character } of places
        .slice(first, first + step.removed)
        .toReversed()) {
        this.fates.get(character)?.deletedBy.add(author);
        text.delete(index, character.length);
      }
      text.insert(places[first]!.index, insert);
    });
  }

  #watch({ text, copy }: Editor): void {
    let before = "";
    text.observe(({ delta }, { origin }) => {
      const inserted = delta.map(({ insert = "" }) => insert as string).join("");
      for (const character of origin === copy ? charactersOf(inserted) : [])
        if (before.includes(character)) this.rewritten.add(character);
      before = text.toJSON();
    });
  }

  #cutOff(author: Author): void {
    author.editor.disconnect();
    author.awaited = undefined;
    author.delayed = undefined;
  }

  #answer(author: Author): void {
    author.awaited?.answer();
    author.awaited = undefined;
  }

  /** Unsent text cannot keep its order against text that the daemon has forgotten, so that text leaves the editor's views. */
  async #receive(author: Author, client?: number): Promise<void> {
    const { editor } = author;
    if (!editor.isConnected) this.#answer(author);
    await editor.receive(client);
    const { shown } = editor;
    author.views = author.views.map((view) => view.filter((each) => shown.includes(each)));
  }

  async #send(
    author: Author,
    kind: "send" | "loseRequest" | "loseReply" | "delayRequest" | "delayReply",
  ): Promise<void> {
    const { editor, delayed } = author;
    this.#answer(author);
    if (!editor.isConnected) await this.#receive(author);
    author.delayed = undefined;
    if (delayed !== undefined) await this.#arrive(author, delayed);
    const request = editor.request();
    if (request === undefined) return;
    const isSent = kind !== "loseRequest" && kind !== "delayRequest";
    const isAccepted = isSent && (await this.#arrive(author, request));
    if (!isAccepted && kind !== "send") this.#record(author, request, true);
    if (kind === "delayRequest") author.delayed = request;
    if (kind === "send") request.answer();
    else if (kind === "delayReply") author.awaited = request;
    else editor.disconnect();
  }

  async #arrive(author: Author, request: Request): Promise<boolean> {
    if (!(await request.arrive())) return false;
    this.#record(author, request, false);
    await this.#spread(author.editor.machine);
    for (const { content } of Y.decodeUpdate(request.update).structs as Y.Item[]) {
      for (const character of charactersOf(content.getContent().join("")))
        (this.#accepted.has(character) ? this.repeated : this.#accepted).add(character);
    }
    return true;
  }

  #record(author: Author, { update }: Request, isLost: boolean): void {
    const [first] = Y.decodeUpdate(update).structs as Y.Item[];
    if (first === undefined) return;
    const start = JSON.stringify([first.id, first.origin, first.rightOrigin]);
    this.#requests.push({ author, start, isLost });
  }

  /** The document is deleted while its editors are away. Either one of them has typed, or a program writes a new text under the old ids. */
  async #delete(author: Author, step: Step): Promise<void> {
    const { machine } = author.editor;
    await this.#settle();
    for (const each of this.authors) each.views = [];
    const rewritten = new Set(this.rewritten);
    await machine.delete();
    if (step.removed === 0) this.#edit(author, step, this.#newText(1, author));
    else {
      this.fates.clear();
      this.lineFeeds = 0;
      await machine.splice(0, 0, this.#newText(20));
    }
    await author.editor.sync();
    await this.#settle();
    for (const each of this.#machines) each.snapshot();
    this.rewritten = rewritten; // The characters of the new document only look like the old ones.
  }

  async #settle(): Promise<void> {
    for (const machine of this.#machines) this.#nas.takeFrom(machine);
    for (let round = 0, isSettled = false; !isSettled; round++) {
      expect(round, "rounds until all editors show the document").toBeLessThan(8);
      for (const machine of this.#machines) machine.takeFrom(this.#nas);
      for (const author of this.authors) {
        await this.#send(author, "send");
        await this.#receive(author);
      }
      const text = withoutReturns(await this.#nas.text());
      isSettled =
        round > 0 &&
        this.authors.every(({ editor }) => {
          return !editor.copy.hasUnsent && withoutReturns(editor.shown) === text;
        });
    }
  }
}

const withoutReturns = (text: string): string => text.replaceAll("\r", "");

function checkCharacters(story: Story, text: string): void {
  const final = charactersOf(text);
  const expected = [...story.fates].filter(([character, { by, deletedBy }]) => {
    // Another editor may have deleted only the first arrival of a repeated character.
    const isOpen = story.repeated.has(character) && !deletedBy.has(by!);
    return deletedBy.size === 0 || (isOpen && final.includes(character));
  });
  expect(final.toSorted()).toEqual(expected.map(([character]) => character).toSorted());
  expect(text.split("\n").length - 1).toBe(story.lineFeeds);
  const ordered = new Set(final).difference(story.repeated);
  for (const view of [story, ...story.authors].flatMap(({ views }) => views)) {
    const common = ordered.intersection(new Set(view));
    const order = (all: string[]): string => all.filter((each) => common.has(each)).join("");
    expect(order(final)).toBe(order(view));
  }
  expect([...story.rewritten.difference(story.repeated)]).toEqual([]);
}

const numRuns = Number(process.env["EDITOR_STORIES"] ?? bySuite(20, 300));

test(
  "editors lose, double and move nothing, whatever happens to their daemons",
  { timeout: numRuns * 20_000 },
  async () => {
    const check = async (plan: Step[], alphabet: readonly string[]) => {
      const spell = (number: number): string => alphabet[number % alphabet.length]!;
      const stories = [distinct, spell].map((each) => new Story(newWorld(), each));
      const [text, spelled] = [await stories[0]!.play(plan), await stories[1]!.play(plan)];
      fc.pre(!stories.some(({ isAmbiguous }) => isAmbiguous));
      checkCharacters(stories[0]!, text);
      if (!plan.some(({ kind }) => kind === "rollBack" || kind === "delayRequest"))
        expect([...stories[0]!.repeated]).toEqual([]);
      expect(withoutReturns(spelled)).toBe(
        withoutReturns(text).replaceAll(/./gu, (character) => spell(numberOf(character))),
      );
    };
    const plans = fc.array(steps, { maxLength: 60, size: "max" });
    const property = fc.property(plans, fc.constantFrom(...alphabets), check);
    await fc.assert(property, { numRuns });
  },
);
