/** Programs that fold ann's streams. Each returns a check that what it has folded equals the listing. */
import { expect, vi } from "vitest";
import * as Y from "yjs";
import { followNamespace } from "../../../src/client/follow.ts";
import { toCoterieError } from "../../../src/core/errors.ts";
import { docRoot } from "../../../src/crdt/text.ts";
import type { EventQueue } from "../../../src/features/network/events/event-queue.ts";
import type { UserEvent } from "../../../src/features/network/events/event.ts";
import { feature as events } from "../../../src/features/network/events/index.ts";
import { apiOf } from "../../../src/features/framework/feature.ts";
import { collect } from "../../support/api-server.ts";
import { type Group, keys, ns } from "./group.ts";
import type { Machine } from "./machine.ts";

export type Check = () => Promise<void>;

export const memberFilters = [
  {},
  { status: "alive" },
  { status: "failed" },
  { status: "offline" },
  { tag: ["role=web"] },
  { tag: ["role"], name: "n*" },
  { label: ["role~w*"], status: "alive" },
];
export const keyFilters = [{}, { prefix: "web/" }, { types: "register,counter" }];

/** Leaves out what a watch does not follow, since it changes all the time. */
const steady = ({ lastHeardAt: _at, rttMs: _ms, ...member }: any) => member;

/** The keys that exist, by name. */
export class KeyTable extends Map<string, unknown> {
  apply({ type, key, deleted, value, values, fields }: any): void {
    if (deleted) this.delete(`${type} ${key}`);
    else this.set(`${type} ${key}`, value ?? values ?? fields);
  }

  static async listed({ ann }: Group, query: object): Promise<KeyTable> {
    const table = new KeyTable();
    const snapshot = await collect(ann.client.stream("GET /v1/snapshot/{ns}", { ns, query }));
    for (const item of snapshot.slice(0, -1)) table.apply(item);
    return table;
  }
}

export class Watchers {
  readonly checks: Check[] = [];
  readonly #group: Group;
  readonly #ended = new AbortController();
  readonly #programs: (() => Promise<void>)[] = [];
  readonly #failures: unknown[] = [];
  #stall: PromiseWithResolvers<void> | undefined;

  constructor(group: Group) {
    this.#group = group;
    for (const query of memberFilters) this.#watchMembers(query);
    for (const query of keyFilters) this.#watchKeys(query);
    this.#followNamespace();
    this.#followLog();
    this.#followDocument();
    this.#followDaemonLog();
    this.#subscribe();
    this.checks.push(async () => expect(this.#failures).toEqual([]));
  }

  /** Call this whenever ann has started. */
  connect(): void {
    for (const program of this.#programs) {
      program().catch((error: unknown) => {
        if (toCoterieError(error).code !== "SHUTTING_DOWN") this.#failures.push(error);
      });
    }
  }

  stall(): void {
    this.#stall ??= Promise.withResolvers();
  }

  resume(): void {
    this.#stall?.resolve();
    this.#stall = undefined;
  }

  end(): void {
    this.#ended.abort();
    this.resume();
  }

  /** A stalled reader drops what it holds if the daemon has ended meanwhile, since its successor is already connected. */
  async *#stream(name: string, input: object): AsyncGenerator<any> {
    const { client, daemon } = this.#group.ann;
    for await (const item of client.stream(name, input)) {
      await this.#stall?.promise;
      daemon!.ended.signal.throwIfAborted();
      yield item;
    }
  }

  #watchMembers(query: object): void {
    const known = new Map<string, unknown>();
    this.#programs.push(async () => {
      known.clear();
      for await (const line of this.#stream("GET /v1/members/watch", { query })) {
        if (!line.gone) known.set(line.peerId, steady(line));
        else known.delete(line.peerId);
        // Released readers know nothing of `gone`.
        if (line.gone) expect(line.status).toBe("offline");
      }
    });
    this.checks.push(async () => {
      const { members } = await this.#group.ann.client.request("GET /v1/members", { query });
      const listed = new Map(members.map((each: any) => [each.peerId, steady(each)]));
      expect(known, `members ${JSON.stringify(query)}`).toEqual(listed);
    });
  }

  #watchKeys(filter: object): void {
    const known = new KeyTable();
    let cursor = "0";
    const watch = async (): Promise<void> => {
      try {
        const query = { ...filter, cursor };
        for await (const event of this.#stream("GET /v1/watch/{ns}", { ns, query })) {
          known.apply(event);
          ({ cursor } = event);
        }
      } catch (error) {
        if (toCoterieError(error).code !== "BAD_CURSOR" || cursor === "0") throw error;
        known.clear();
        cursor = "0";
        await watch();
      }
    };
    this.#programs.push(watch);
    this.checks.push(async () => {
      const listed = await KeyTable.listed(this.#group, filter);
      expect(known, `keys ${JSON.stringify(filter)}`).toEqual(listed);
    });
  }

  /** The library connects again by itself, after a pause in real time. */
  #followNamespace(): void {
    const { client } = this.#group.ann;
    const follow = async (known: KeyTable, isOnce: boolean): Promise<void> => {
      for await (const event of followNamespace(client as never, ns, {}, this.#ended.signal)) {
        await this.#stall?.promise;
        if (event.kind === "reset") known.clear();
        else if (event.kind !== "ready") known.apply({ ...event, deleted: event.kind !== "put" });
        else if (isOnce) return;
      }
    };
    const known = new KeyTable();
    let following: Promise<void> | undefined;
    this.#programs.push(async () => {
      following ??= follow(known, false);
      await following.catch((error: unknown) => expect(error).toBe(this.#ended.signal.reason));
    });
    this.checks.push(async () => {
      const listed = new KeyTable();
      await follow(listed, true);
      await vi.waitFor(() => expect(known, "follow").toEqual(listed), 10_000);
    });
  }

  #followLog(): void {
    const input = { ns, key: keys[0] };
    const known = new Set<string>();
    this.#programs.push(async () => {
      known.clear();
      const whole = { ...input, query: { tail: 100 } };
      for await (const item of this.#stream("GET /v1/log/{ns}/{key}/follow", whole)) {
        if (item.followsDeletion) known.clear();
        known.add(item.value);
      }
    });
    this.checks.push(async () => {
      const { items } = await this.#group.ann.client.request("GET /v1/log/{ns}/{key}", input);
      // The stream has only items, so it tells of a deletion with the next one.
      if (items.length > 0) expect(known, "log").toEqual(new Set(items.map((it: any) => it.value)));
    });
  }

  /** It waits for the document to exist, so that most runs need no worker thread. */
  #followDocument(): void {
    const input = { ns, key: keys[0] };
    let known = new Y.Doc();
    this.#programs.push(async () => {
      const query = { types: "doc", cursor: "0" };
      for await (const _ of this.#stream("GET /v1/watch/{ns}", { ns, query })) break;
      for await (const change of this.#stream("GET /v1/doc/{ns}/{key}/follow", input)) {
        if (change.isWhole) known = new Y.Doc();
        Y.applyUpdate(known, Buffer.from(change.updateBase64, "base64"));
      }
    });
    this.checks.push(async () => {
      const listed = await this.#group.ann.client.request("GET /v1/doc/{ns}", { ns });
      const { text = "" } = listed.items.some(({ key }: any) => key === input.key)
        ? await this.#group.ann.client.request("GET /v1/doc/{ns}/{key}", input)
        : {};
      expect(known.getText(docRoot).toJSON(), "document").toBe(text);
    });
  }

  #followDaemonLog(): void {
    let count = 0;
    this.#programs.push(async () => {
      count = 0;
      const query = { level: "error", follow: true };
      for await (const { fields } of this.#stream("GET /v1/logs", { query }))
        count += fields.dropped ?? 1;
    });
    this.checks.push(async () => {
      const query = { level: "error" };
      const listed = await collect(this.#group.ann.client.stream("GET /v1/logs", { query }));
      expect(count, "the daemon's log").toBe(listed.length);
    });
  }

  /** The listing of a topic is what has reached the node. */
  #subscribe(): void {
    const route = ["GET /v1/events/{topic}", { topic: "door" }] as const;
    let known: unknown[] = [];
    let arrived: unknown[] = [];
    this.#programs.push(
      async () => {
        known = [];
        for await (const { data, missedAfter = 0 } of this.#stream(...route))
          known.push(data, ...Array.from({ length: missedAfter }, () => expect.anything()));
      },
      async () => {
        arrived = [];
        listenToTopic(this.#group.ann, (data) => arrived.push(data));
      },
    );
    this.checks.push(async () => expect(arrived, "topic").toEqual(known));
  }
}

/** Calls the listener with each message that reaches the machine's daemon. */
export function listenToTopic(machine: Machine, listener: (data: string) => void): void {
  const put = ({ data }: UserEvent) => (listener(Buffer.from(data).toString()), true);
  apiOf(machine.withFeatures, events).listen("door", { put } as EventQueue);
}
