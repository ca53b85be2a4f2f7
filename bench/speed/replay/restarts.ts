/**
 * Two authors type into a `TextBinding` each, while their daemons are stopped and killed. A binding shows whatever its daemon has, so the
 * history's positions do not apply. Instead, each typed character is replaced by one that is its rank in the final order, and an author
 * waits only for the characters that its next edit touches. `COTERIE_TEST_BUILDS=COMMIT` replays on a release.
 */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as Y from "yjs";
import { testedBuild } from "../../../harness/releases/build.ts";
import { openEditorOf } from "../../../harness/releases/editor-library.ts";
import { launchPair } from "../../../harness/daemon-pair.ts";
import { launchDaemon, until } from "../../../harness/daemon-process.ts";
import { requireThat, withTemporaryFolder } from "../../support/measurement.ts";
import type { Report, Trace } from "./trace.ts";

const key = "chat";
/** From here to the surrogates, all code points are letters of scripts without spaces, or of Hangul. */
const firstCode = 0x4e00;
const ranksMax = 0xd800 - firstCode;
const keysWhileDown = 100;

type Keystroke = { readonly agent: number; readonly rank: number; readonly isDeletion: boolean };

const characterOf = (rank: number): string => String.fromCharCode(firstCode + rank);

/** Replays the history in plain Yjs. `letters` has every character that was typed, by rank. */
function rankedKeystrokes({ txns }: Trace): { keystrokes: Keystroke[]; letters: string[] } {
  const docs = [0, 1].map((clientID) => Object.assign(new Y.Doc({ gc: false }), { clientID }));
  const updates: Uint8Array[][] = [[], []];
  /** By transaction, how many updates of each agent it knows. */
  const known: number[][] = [];
  const seen = [0, 0];
  /** Their ranks are first the order of typing. */
  const keystrokes: Keystroke[] = [];
  const typed: string[] = [];
  for (const [agent, doc] of docs.entries())
    doc.on("update", (update, origin) => void (origin === null && updates[agent]!.push(update)));
  for (const { parents = [], agent = 0, patches } of txns) {
    const [doc, other] = [docs[agent]!, 1 - agent];
    const knows = Math.max(0, ...parents.map((parent) => known[parent]![other]!));
    for (const update of updates[other]!.slice(seen[agent], knows))
      Y.applyUpdate(doc, update, "other");
    seen[agent] = knows;
    const list = doc.getArray<number>();
    for (const [at, remove, insert] of patches) {
      for (let left = remove; left > 0; left--) {
        keystrokes.push({ agent, rank: list.get(at), isDeletion: true });
        list.delete(at);
      }
      for (const [offset, letter] of Array.from(insert).entries()) {
        keystrokes.push({ agent, rank: typed.length, isDeletion: false });
        list.insert(at + offset, [typed.push(letter) - 1]);
      }
    }
    known.push(docs.map((_, each) => (each === agent ? updates[agent]!.length : knows)));
  }
  Y.applyUpdate(docs[0]!, Y.encodeStateAsUpdate(docs[1]!), "other");
  const withDeleted = Y.createSnapshot(Y.createDeleteSet(), Y.snapshot(docs[0]!).sv);
  const order = Y.typeListToArraySnapshot(docs[0]!.getArray(), withDeleted) as number[];
  const ranks = new Map(order.map((number, rank) => [number, rank]));
  requireThat(order.length <= ranksMax, `the history has at most ${ranksMax} characters`);
  return {
    keystrokes: keystrokes.map((each) => ({ ...each, rank: ranks.get(each.rank)! })),
    letters: order.map((number) => typed[number]!),
  };
}

export function replayWithRestarts(trace: Trace, restarts: number): Promise<Report> {
  requireThat(
    trace.txns.every(({ agent }) => agent === 0 || agent === 1),
    "there are two agents",
  );
  return withTemporaryFolder(async (folder) => {
    await using stack = new AsyncDisposableStack();
    const build = testedBuild();
    const daemons = Object.values(await launchPair(folder, [], build));
    stack.defer(async () => void (await Promise.all(daemons.map((daemon) => daemon.kill()))));
    /** The agent whose editor loses every reply. */
    let deaf: number | undefined;
    let lostReplies = 0;
    const editors = await Promise.all(
      daemons.map(({ client }, agent) => {
        const request: unknown = async (...call: Parameters<typeof client.request>) => {
          const reply = await client.request(...call);
          if (agent !== deaf) return reply;
          lostReplies++;
          await daemons[agent]!.ended;
          throw new Error("the daemon has ended before its reply");
        };
        return openEditorOf(build, { ...client, request } as typeof client, key);
      }),
    );
    stack.defer(() => editors.forEach(({ binding }) => binding.destroy()));

    let down: { readonly agent: number; readonly until: number } | undefined;
    let [stops, stopsWithUnsent] = [0, 0];
    /** In turn: a clean stop, a kill, and a kill between an edit and its reply. */
    const stop = async (agent: number): Promise<void> => {
      const kind = stops++ % 3;
      if (kind === 2) {
        const before = lostReplies;
        deaf = agent;
        await until(
          "a reply is held",
          () => lostReplies > before || !editors[agent]!.binding.hasUnsent,
        );
      }
      if (kind === 0) daemons[agent]!.askToStop();
      await (kind === 0 ? daemons[agent]!.ended : daemons[agent]!.kill());
      deaf = undefined;
    };
    const start = async (): Promise<void> => {
      if (down === undefined) return;
      const { agent } = down;
      down = undefined;
      if (editors[agent]!.binding.hasUnsent) stopsWithUnsent++;
      daemons[agent] = await launchDaemon({
        build,
        dataDir: join(folder, agent === 0 ? "one" : "other"),
      });
    };

    const { keystrokes, letters } = rankedKeystrokes(trace);
    const isLive = new Uint8Array(letters.length);
    const stopEvery = Math.floor(keystrokes.length / (restarts + 1));
    for (const [index, { agent, rank, isDeletion }] of keystrokes.entries()) {
      const { text } = editors[agent]!;
      const needed = isDeletion ? [rank] : [isLive.lastIndexOf(1, rank), isLive.indexOf(1, rank)];
      const hasNeeded = (): boolean => {
        const shown = text.toJSON();
        return needed.every((each) => isLive[each] !== 1 || shown.includes(characterOf(each)));
      };
      if (!hasNeeded() || index === down?.until) await start();
      await until(`agent ${agent} has the text around keystroke ${index}`, hasNeeded, 60_000);
      const shown = text.toJSON();
      if (!isDeletion) text.insert(positionFor(shown, characterOf(rank)), characterOf(rank));
      else if (shown.includes(characterOf(rank))) text.delete(shown.indexOf(characterOf(rank)), 1);
      isLive[rank] = isDeletion ? 0 : 1;
      if (index % stopEvery === stopEvery - 1 && stops < restarts) {
        await start();
        await stop(agent);
        down = { agent, until: index + keysWhileDown };
      }
      await sleep(1);
    }
    await start();

    let texts: string[] = [];
    await until(
      "all have one text",
      async () => {
        const documents = await Promise.all(
          daemons.map(({ client }) =>
            client.request("GET /v1/doc/{ns}/{key}", { ns: "default", key }),
          ),
        );
        texts = [...documents.map(({ text }) => text), ...editors.map(({ text }) => text.toJSON())];
        return new Set(texts).size === 1 && editors.every(({ binding }) => !binding.hasUnsent);
      },
      60_000,
    );
    const ranks = Array.from(texts[0]!, (character) => character.charCodeAt(0) - firstCode);
    const present = new Set(ranks);
    return {
      edits: keystrokes.length,
      exact: ranks.map((rank) => letters[rank]).join("") === trace.endContent,
      restarts: stops,
      withUnsentEdits: stopsWithUnsent,
      lostReplies,
      lost: letters.filter((_, rank) => isLive[rank] === 1 && !present.has(rank)).length,
      doubled: ranks.length - present.size,
      returned: [...present].filter((rank) => isLive[rank] === 0).length,
    };
  });
}

/** Returns the position of a character in an ascending text. */
function positionFor(text: string, character: string): number {
  let [low, high] = [0, text.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (text[middle]! > character) high = middle;
    else low = middle + 1;
  }
  return low;
}
