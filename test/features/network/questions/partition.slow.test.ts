import { expect, test } from "vitest";
import { testnet } from "../../../../testnet/index.ts";

test(
  "in a partition of 16, a question gets its own side's answers, and names the others",
  { timeout: 400_000 },
  async () => {
    await using net = await testnet({ nodes: 16 });
    const all = Array.from({ length: 16 }, (_, index) => index);
    const [hangs, throws] = [1, 2];
    await using handlers = new AsyncDisposableStack();
    const indexOf = new Map<string, number>();
    for (const index of all) {
      const node = net.client(index);
      indexOf.set((await node.client.request("GET /v1/id")).peerId, index);
      const answering = await node.answer<boolean>("who", ({ value: misbehaves }) => {
        if (misbehaves && index === throws) throw new Error("broken");
        return misbehaves && index === hangs ? new Promise(() => undefined) : index;
      });
      handlers.use(answering);
    }
    const ask = async (from: number, misbehaves: boolean): Promise<unknown[]> => {
      const answers = await Array.fromAsync(
        net.client(from).ask("who", misbehaves, { timeoutMs: 10_000 }),
      );
      return answers
        .toSorted((a, b) => indexOf.get(a.member.peerId)! - indexOf.get(b.member.peerId)!)
        .map(({ value, error }) => error?.code ?? value);
    };
    const eventually = { timeout: 120_000, interval: 500 };
    await expect.poll(() => ask(0, false), eventually).toEqual(all);

    const [left, right] = [all.slice(0, 8), all.slice(8)];
    await net.partition(left, right);
    const silent = left.map(() => expect.stringMatching(/^(?:TIMEOUT|UNREACHABLE)$/));
    const [fromLeft, fromRight] = await Promise.all([ask(0, true), ask(15, true)]);
    expect(fromLeft).toEqual([0, "TIMEOUT", "INTERNAL", ...left.slice(3), ...silent]);
    expect(fromRight).toEqual([...silent, ...right]);

    await net.heal();
    await expect.poll(() => ask(0, false), eventually).toEqual(all);
  },
);
