/**
 * Several users undo the same erasures of a key, connected and apart, while others go on writing a few texts over and over. They follow
 * `status` and the hints of refusals. Each round takes a new key, and rules.ts judges every undo and every reunion.
 */
import { type ItemType, itemTypes } from "../../src/features/data/export/selection.ts";
import type { SimNode } from "../machine/sim-node.ts";
import { CollectionRules } from "./collection-rules.ts";
import type { Desk, UndoOptions } from "./desk.ts";
import { type Command, Diary, isRefused, type Step, type Undo } from "./diary.ts";
import { Household } from "./household.ts";
import { describe, type Look, type Part, texts, without } from "./looks.ts";
import { changeOf, checkAnswer, type Rules, type Stage, type Violation } from "./rules.ts";
import { ValueRules } from "./value-rules.ts";

const roundsPerStory = 2;
/** Logs and documents have the most ways to go wrong. */
const types: readonly ItemType[] = [...itemTypes, "log", "doc", "doc"];
const valueTypes: readonly ItemType[] = ["register", "multi", "record"];

const offsetOf = (lines: readonly Part[], line: number): number =>
  lines.slice(0, line).reduce((sum, { text }) => sum + text.length + 1, 0);

export class Undos extends Household {
  protected readonly nodes = this.newNodes(2 + this.user.below(2));
  #diary!: Diary;
  #rules!: Rules;
  /** A broken rule stays broken for the rest of a round, so it is reported once. */
  readonly #broken = new Set<string>();

  protected async story(): Promise<void> {
    for (let round = 0; round < roundsPerStory; round++) {
      this.#takeKey(this.user.pick(types), round);
      await this.#makeMistake();
      if (this.user.chance(0.5)) await this.#rush();
      await this.#muddleThrough();
      await this.#recover();
    }
    this.#takeKey(this.user.pick(valueTypes), roundsPerStory);
    await this.#undoPastWriters();
  }

  #takeKey(type: ItemType, round: number): void {
    this.#diary = new Diary({ type, name: `${type}${round}`, addOnly: false }, this.nodes.length);
    this.#rules = new (valueTypes.includes(type) ? ValueRules : CollectionRules)(this.#diary);
    this.#broken.clear();
  }

  /** In a long round, some later write nearly always excuses a lost value. This one ends right after an undo that is made apart. */
  async #undoPastWriters(): Promise<void> {
    const { user, nodes } = this;
    const [away, ...others] = user.some(nodes, nodes.length) as [SimNode, ...SimNode[]];
    await this.#edit(user.pick(nodes));
    await this.#reunite();
    await this.#erase(user.pick(nodes));
    await this.#reunite();
    this.partition([away]);
    for (const node of others) if (user.chance(0.8)) await this.#edit(node);
    await this.#undo(away, {});
    await this.#reunite();
  }

  async #makeMistake(): Promise<void> {
    const { user, nodes } = this;
    for (let left = 1 + user.below(5); left > 0; left--) await this.#edit(user.pick(nodes));
    await this.#reunite();
    const [eraser, away] = [user.pick(nodes), user.pick(nodes)];
    const editSome = async (): Promise<void> => {
      for (let left = user.below(3); left > 0; left--)
        await this.#edit(user.pick([eraser, away, user.pick(nodes)]));
    };
    if (user.chance(0.65)) this.partition([away]);
    await editSome();
    await this.#erase(eraser);
    if (user.chance(0.3)) await this.#tryUndo(eraser, undefined);
    await editSome();
  }

  /** All hear of the erasure, and most of them undo it at once. */
  async #rush(): Promise<void> {
    const { user, nodes } = this;
    await this.#reunite();
    if (user.chance(0.7)) this.partition([user.pick(nodes)]);
    for (const node of user.some(nodes, nodes.length)) {
      if (user.chance(0.5)) await this.#followStatus(node);
      if (user.chance(0.7)) await this.#tryUndo(node, undefined);
      if (user.chance(0.2)) await this.#edit(node);
    }
  }

  async #muddleThrough(): Promise<void> {
    const { user, nodes } = this;
    let erasuresLeft = user.pick([0, 0, 0, 1, 2]);
    for (let left = user.below(12); left > 0; left--) {
      const [node, draw] = [user.pick(nodes), user.float()];
      if (draw < 0.3) await this.#edit(node);
      else if (draw < 0.4 && erasuresLeft-- > 0) await this.#erase(node);
      else if (draw < 0.58) await this.#tryUndo(node, undefined);
      else if (draw < 0.72) await this.#tryUndo(node, user.pick(await this.#targets(node)));
      else if (draw < 0.8) await this.#followStatus(node);
      else {
        await this.#reunite();
        if (user.chance(0.6)) this.partition([node]);
      }
      if (user.chance(0.03)) await this.#restart(node);
    }
  }

  async #recover(): Promise<void> {
    const { user, nodes } = this;
    await this.#reunite();
    if (user.chance(0.3)) this.partition([user.pick(nodes)]);
    for (const node of user.some(nodes, nodes.length)) await this.#followStatus(node);
    await this.#reunite();
    // A refusal that the user has put up with, or the undos of the others, may have left a notice.
    for (const node of nodes) await this.#followStatus(node, true);
    await this.#reunite("advised");
    if (this.#rules instanceof ValueRules) return;
    for (const node of user.some(nodes, nodes.length))
      for (const to of user.some(await this.#targets(node), Infinity))
        await this.#tryUndo(node, to, true);
    await this.#reunite("exhausted");
  }

  async #edit(node: SimNode): Promise<void> {
    const { user } = this;
    const { key, steps } = this.#diary;
    await this.#run(node, async (desk, { parts }) => {
      if (key.type === "doc" && parts.length > 1 && user.chance(0.12)) {
        const line = user.below(parts.length);
        await desk.cut(key, parts[line]!.text, offsetOf(parts, line));
        return { kind: "cut", ...parts[line]! };
      }
      // Members that create a document with equal texts mean the same text, so each creation has its own.
      const isCreation = key.type === "doc" && parts.length === 0;
      const text = isCreation ? `title${steps.length}` : user.pick(texts);
      const place = key.type === "record" ? `f${user.below(3)}` : key.type === "set" ? text : "";
      await desk.put(key, text, {
        field: place,
        at: offsetOf(parts, user.below(parts.length + 1)),
      });
      return { kind: "write", text, place };
    });
    this.acknowledged++;
  }

  async #erase(node: SimNode): Promise<void> {
    const { key } = this.#diary;
    await this.#run(node, async (desk, { parts }) => {
      const isPartial = key.type === "set" || (key.type === "record" && this.user.chance(0.3));
      const place = isPartial ? (this.user.pick(parts)?.place ?? "none") : undefined;
      await desk.erase(key, place);
      return { kind: "erase", place };
    });
  }

  /** The stamps for `--to`. In a collection, reverting an undo would be one more erasure, which `#erase` makes more simply. */
  async #targets(node: SimNode): Promise<string[]> {
    const diary = this.#diary;
    const stamps = (await this.#look(node)).history.map(({ stamp }) => stamp);
    if (this.#rules instanceof ValueRules) return stamps;
    const ofUndos = diary.all("undo").map((undo) => diary.targetOf(undo));
    return stamps.filter((stamp) => !ofUndos.includes(stamp));
  }

  async #followStatus(node: SimNode, isDetermined = false): Promise<void> {
    for (const { to } of await this.#advice(node)) {
      this.note(node, "followed status");
      await this.#tryUndo(node, to, isDetermined);
    }
  }

  async #advice(node: SimNode): Promise<{ readonly to: string }[]> {
    const hints = await this.during(this.desk(node).hints());
    return hints.filter(({ key }) => key === this.#diary.key.name);
  }

  /** Follows a hint to another member first. Only some users go on to `--replace`, after which fewer rules apply. */
  async #tryUndo(node: SimNode, to: string | undefined, isDetermined = false): Promise<void> {
    let undo = await this.#undo(node, { to });
    const other = this.#memberToTry(undo);
    if (other !== undefined && other !== node) {
      await this.#undo(other, { to });
      await this.#agree(this.sideOf(other));
      undo = await this.#undo(node, { to });
    }
    if (isRefused(undo)) {
      if (isDetermined || this.user.chance(0.4)) await this.#replace(node, to);
    } else if (this.user.chance(0.2)) await this.#undo(node, { to });
  }

  /** The member that a hint names, or else the eraser of a document whose undo was refused. */
  #memberToTry({ action, hint = "", to, before }: Undo): SimNode | undefined {
    const named = this.nodes.find(({ name }) => hint.split(/\W/).includes(name));
    if (named || action !== "refused" || this.#diary.key.type !== "doc") return named;
    const erasure = before.history.find(({ stamp }) => stamp === (to ?? stamp));
    return this.nodes.find(({ peer }) => peer === erasure?.author);
  }

  /** Half of the users regret it, which shows whether the history has what was replaced. */
  async #replace(node: SimNode, to: string | undefined): Promise<void> {
    const undo = await this.#undo(node, { to, replace: true });
    const labelsOf = ({ parts }: Look): string[] => parts.map((part) => describe([part]));
    const replaced = without(labelsOf(undo.before), labelsOf(undo.after));
    if (replaced.length === 0) return;
    const target = this.#diary.targetOf(undo);
    if (target === undefined) return this.#judge([["replaced for good", changeOf(undo)]]);
    if (this.user.chance(0.5)) return;
    const regret = await this.#undo(node, { to: target, replace: true });
    if (without(replaced, labelsOf(regret.after)).length > 0)
      this.#judge([["replaced for good", `${changeOf(undo)}, and then ${changeOf(regret)}`]]);
  }

  async #undo(node: SimNode, options: UndoOptions): Promise<Undo> {
    const undo = await this.#run(node, async (desk) => {
      return { kind: "undo", ...options, ...(await desk.undo(this.#diary.key, options)) } as const;
    });
    this.count(options.replace ? "undo insisted" : `undo: ${undo.action}`);
    this.#judge([...checkAnswer(this.#diary, undo), ...this.#rules.afterUndo(undo)]);
    return undo;
  }

  /** Runs a command between two looks. Now and then the next one comes before the others have received it. */
  async #run<Done extends Command>(
    node: SimNode,
    command: (desk: Desk, before: Look) => Promise<Done>,
  ): Promise<Done & Step> {
    const { key } = this.#diary;
    const step = await this.undisturbed(node, async () => {
      const before = await this.#look(node);
      const done = await this.during(command(this.desk(node), before));
      const after = await this.#look(node);
      const change = `${describe(before.parts)} to ${describe(after.parts)}`;
      this.note(node, `ran ${done.kind}`, `${key.name} ${JSON.stringify(done)}: ${change}`);
      return this.#diary.add({ ...done, node: node.index, before, after });
    });
    if (this.user.chance(0.85)) await this.#agree(this.sideOf(node));
    return step;
  }

  async #restart(node: SimNode): Promise<void> {
    await this.stop([node]);
    this.start(node);
    this.note(node, "restarted");
  }

  async #agree(nodes: readonly SimNode[]): Promise<void> {
    await this.untilEqual(nodes);
    this.#diary.agreed(nodes.map(({ index }) => index));
  }

  async #reunite(stage: Stage = "met"): Promise<void> {
    this.partition([]);
    await this.#agree(this.nodes);
    await this.pass(50); // Sweeps have ended by then.
    const looks = await Array.fromAsync(this.nodes, (node) => this.#look(node));
    const shown = new Set(looks.map(({ parts }) => describe(parts)));
    this.note(this.nodes[0]!, `agreed when ${stage}`, [...shown].join(" "));
    if (shown.size > 1) this.#judge([["unequal", [...shown].join(" ")]]);
    this.#judge(this.#rules.afterAgreement({ stage, look: looks[0]! }));
  }

  #look(node: SimNode): Promise<Look> {
    return this.during(this.desk(node).lookAt(this.#diary.key));
  }

  #judge(violations: Iterable<Violation>): void {
    for (const [rule, detail] of violations) {
      if (!this.#broken.has(rule)) this.report(`${rule}: ${this.#diary.key.name}: ${detail}`);
      this.#broken.add(rule);
    }
  }
}
