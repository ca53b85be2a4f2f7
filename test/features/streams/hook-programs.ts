/** Programs that fold the events of ann's hooks. A command is a function here, so that it takes virtual time. */
import { expect } from "vitest";
import { toCoterieError } from "../../../src/core/errors.ts";
import type { Feature } from "../../../src/features/framework/feature.ts";
import { isHealthy } from "../../../src/features/status/health/health-facts.ts";
import { Hooks } from "../../../src/features/programs/hooks/hooks.ts";
import type { HookEvent, HookRequest } from "../../../src/features/programs/hooks/routes.ts";
import { type Group, ns } from "./group.ts";
import { type Check, keyFilters, KeyTable, listenToTopic } from "./watchers.ts";

/** A slow command acts at once, and exits later. A failing one does nothing. */
export type Pace = "quick" | "slow" | "failing";
const runMs = { quick: 20, slow: 20_000 };

type Program = { readonly request: HookRequest; readonly apply: (event: any) => void; pace: Pace };

const memberEvents = ["joined", "failed", "recovered", "offline", "removed", "updated"] as const;

export class HookPrograms {
  readonly checks: Check[] = [];
  readonly #group: Group;
  readonly #programs = new Map<string, Program>();
  readonly #arrived: string[] = [];
  #hooks!: Hooks;
  /** The messages of the topic whose command was killed after it had acted. */
  #unconfirmed = 0;

  constructor(group: Group) {
    this.#group = group;
    const folders: Feature = {
      name: "folders",
      start: () => ({ api: { list: () => [{ ...group.folder }] } }),
    };
    const hooks: Feature = {
      name: "hooks",
      start: async (context) => {
        this.#hooks = new Hooks(context, async (_log, { fields, input }, signal) => {
          const { apply, pace } = this.#programs.get(fields["hook"] as string)!;
          if (pace === "failing") throw new Error("exit code 1");
          const events = input.trimEnd().split("\n");
          for (const line of events) apply(JSON.parse(line));
          await context.clock.sleep(runMs[pace], signal).catch((error: unknown) => {
            if (fields["hook"] === "event") this.#unconfirmed += events.length;
            throw error;
          });
        });
        await this.#hooks.start();
        return { stop: () => this.#hooks.stop() };
      },
    };
    group.ann.features = [folders, hooks];
  }

  get events(): HookEvent[] {
    return [...this.#programs.values()].map(({ request }) => request.event);
  }

  async add(): Promise<void> {
    for (const tags of [[], ["role=web"]]) await this.#followMembers(tags);
    for (const filter of keyFilters) this.#followKeys(filter);
    this.#followTopic();
    this.#followHealth();
    this.#followFolder();
    for (const { request } of this.#programs.values()) await this.#hooks.add(request);
  }

  /** Call this whenever ann has started. */
  connect(): void {
    listenToTopic(this.#group.ann, (data) => this.#arrived.push(data));
  }

  /** Changes the pace of the hooks of one event, or of all. */
  setPace(pace: Pace, event?: HookEvent): void {
    for (const program of this.#programs.values())
      if (program.request.event === (event ?? program.request.event)) program.pace = pace;
  }

  /** The guide advises this for a failing hook. */
  async addAgain(event: HookEvent): Promise<void> {
    if (this.#group.ann.daemon === undefined) return;
    for (const { request } of this.#programs.values())
      if (request.event === event) await this.#hooks.add(request).catch(unlessFull);
  }

  #define(
    name: string,
    settings: Omit<HookRequest, "command" | "folder">,
    apply: Program["apply"],
  ) {
    const request = { name, command: [process.execPath], folder: process.cwd(), ...settings };
    this.#programs.set(name, { request, apply, pace: "quick" });
  }

  #view(name: string) {
    return this.#hooks.list().find((hook) => hook.name === name)!;
  }

  /** One program has a hook for each event of members, and starts from the listing. */
  async #followMembers(tags: string[]): Promise<void> {
    const { client } = this.#group.ann;
    const factsOf = ({ name, status, tags: granted, labels }: any) => ({
      name,
      status,
      granted,
      labels,
    });
    const listed = async () => {
      const { members } = await client.request("GET /v1/members", { query: { tag: tags } });
      const others = members.filter(({ self }: any) => !self);
      return new Map<string, unknown>(others.map((each: any) => [each.name, factsOf(each)]));
    };
    const known = await listed();
    const apply = (event: any): void => {
      const matches = tags.length === 0 || event.tags.role === "web";
      if (matches && event.status !== "removed") known.set(event.name, factsOf(event));
      else known.delete(event.name);
    };
    for (const name of memberEvents) {
      const settings = { event: `member-${name}` as const, ...(tags.length > 0 && { tags }) };
      this.#define(`${name}-${tags.length}`, settings, apply);
    }
    this.checks.push(async () => {
      const { members } = this.#group.ann.daemon!.context;
      // The user forgets a member to shorten the listing, which is no event.
      const shown = new Map(known);
      for (const { name, identity } of this.#group.machines)
        if (members.isHidden(identity.peer)) shown.delete(name);
      expect(shown, `member hooks ${tags.join()}`).toEqual(await listed());
    });
  }

  #followKeys({ prefix, types }: { prefix?: string; types?: string }): void {
    const name = `change-${this.#programs.size}`;
    const known = new KeyTable();
    const filter = { ...(prefix && { prefix }), ...(types && { types: types.split(",") }) };
    const settings = { event: "change" as const, namespace: ns, batch: prefix ? 1 : 3, ...filter };
    this.#define(name, settings, (event) => {
      if (event.reset) known.clear();
      known.apply(event);
    });
    this.checks.push(async () => {
      const listed = await KeyTable.listed(this.#group, { prefix, types });
      // Without a key, no event can carry `reset`.
      if (listed.size > 0 || !this.#view(name).missedDeletions) expect(known, name).toEqual(listed);
    });
  }

  #followTopic(): void {
    const known = new Set<string>();
    this.#define("event", { event: "event", topic: "door", batch: 2 }, ({ data }) =>
      known.add(data),
    );
    this.checks.push(async () => {
      const { missed = 0 } = this.#view("event");
      const lost = this.#arrived.length - known.size;
      expect([...known], "topic hook").toEqual(this.#arrived.filter((data) => known.has(data)));
      expect(missed, "missed messages").toBeGreaterThanOrEqual(lost);
      expect(missed, "missed messages").toBeLessThanOrEqual(lost + this.#unconfirmed);
    });
  }

  #followHealth(): void {
    let known = true;
    this.#define("health", { event: "health-changed" }, ({ healthy }) => (known = healthy));
    const verdict = () => isHealthy(this.#group.ann.withFeatures);
    this.checks.push(async () => {
      // A full disk shows only at the next write, and a new verdict has to last.
      if (known !== verdict()) await this.#group.ann.daemon!.context.clock.sleep(30_000);
      expect(known, "health").toBe(verdict());
    });
  }

  #followFolder(): void {
    const { folder } = this.#group;
    let known = { ...folder };
    this.#define("folder", { event: "folder-changed" }, (event) => (known = event));
    this.checks.push(async () => {
      const { revision, warnings } = folder;
      expect(known, "folder").toMatchObject({ revision, warnings });
    });
  }
}

function unlessFull(error: unknown): void {
  if (toCoterieError(error).code !== "STORE_FULL") throw error;
}
