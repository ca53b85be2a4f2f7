import { describe, expect, onTestFinished, test, vi } from "vitest";
import { encodeUtf8 } from "../../../../../src/core/codec.ts";
import { openNode } from "../../../../../src/daemon/daemon.ts";
import { Author } from "../../../../../src/state/author/author.ts";
import {
  publishFreeSpace,
  readFreeSpace,
} from "../../../../../src/features/files/shares/copies/free-space.ts";
import { registerEntry } from "../../../../../src/crdt/register.ts";
import { fileLimits } from "../../../../../src/features/files/shares/limits.ts";
import { createFeatureContext } from "../../../../support/feature-context.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

async function started() {
  const context = await createFeatureContext();
  onTestFinished(() => context.stop());
  return context;
}

describe("free space", () => {
  test("is published at once after a large change, a small one after a minute, and never twice", async () => {
    const { node, identity, state, log } = await started();
    let nowMs = 0;
    let check: (() => void) | undefined;
    const clock = {
      wallMs: () => nowMs,
      monotonicMs: () => nowMs,
      after: (_delayMs: number, run: () => void) => {
        check = run;
        return () => (check = undefined);
      },
      sleep: async () => undefined,
    };
    const write = vi.spyOn(node, "write");
    let free = 900;
    const deps = { clock, log, identity, node, state };
    const stop = await publishFreeSpace(deps, () => ({ quota: 1_000, free }));
    const publishedAfter = async (next: number, passedMs: number) => {
      free = next;
      nowMs += passedMs;
      const due = check;
      check = undefined;
      due?.();
      if (due !== undefined) await vi.waitFor(() => expect(check).toBeDefined());
      return readFreeSpace(state, identity.peer)?.free;
    };
    expect(await publishedAfter(900, 0)).toBe(900);
    expect(await publishedAfter(880, 5_000)).toBe(900);
    expect(await publishedAfter(870, fileLimits.freeSpaceIntervalMs - 5_001)).toBe(900);
    expect(await publishedAfter(870, 1)).toBe(870);
    expect(await publishedAfter(819, 5_000)).toBe(819);
    expect(await publishedAfter(819, fileLimits.freeSpaceIntervalMs)).toBe(819);
    expect(write).toHaveBeenCalledTimes(3);
    stop();
    expect(await publishedAfter(100, fileLimits.freeSpaceIntervalMs)).toBe(819);
  });

  test("of a new node is in the same batch as its metadata", async () => {
    const write = vi.spyOn(Author.prototype, "write");
    onTestFinished(() => write.mockRestore());
    const settings = {
      "network.listen": ["/ip4/127.0.0.1/tcp/0"],
      "network.mdns": false,
      "network.portMapping": false,
    };
    const node = await openNode({ dataDir: temporaryFolder(), settings });
    onTestFinished(() => node.stop());
    const own = `members/${node.info.peerId}`;
    const batches = write.mock.calls
      .flatMap(([written]) => written)
      .map(({ entries }) => entries.map(({ key }) => key).filter((key) => key.startsWith(own)));
    expect(batches.filter((keys) => keys.length > 0)).toEqual([[own, `${own}/files`]]);
  });

  test.each([
    "null",
    "1",
    "{}",
    '{"quota":1}',
    '{"quota":1,"free":2}',
    '{"quota":2,"free":-1}',
    '{"quota":1.5,"free":1}',
    '{"quota":1152921504606846976,"free":1}',
    '{"quota":"9","free":1}',
    "no JSON",
  ])("is unknown if a member wrote %s", async (text) => {
    const { node, identity, state } = await started();
    const value = { kind: "json", bytes: encodeUtf8(text) } as const;
    await node.write("sys", [registerEntry(`members/${identity.peer}/files`, value)]);
    expect(readFreeSpace(state, identity.peer)).toBeUndefined();
  });
});
