import { expect, onTestFinished, test } from "vitest";
import { StateWithHistory } from "../../../src/history/state-with-history.ts";
import { systemClock, systemRandom } from "../../../src/host/system.ts";
import { registerEntry } from "../../../src/crdt/register.ts";
import { startFixture } from "../../support/api-server.ts";
import { memoryStore } from "../../../harness/memory-store.ts";

test("doctor reports that a copy of this node runs, but not what it wrote before", async () => {
  const fixture = await startFixture();
  onTestFinished(() => fixture.close());
  const { identity, network, state } = fixture.context;
  const deps = { identity, network: network.id, random: systemRandom, origin: "there" };
  const copy = new StateWithHistory({ ...deps, store: memoryStore() });
  const receive = (atMs: number): void => {
    const value = { kind: "json", bytes: Buffer.from("{}") } as const;
    const entries = [registerEntry(`members/${identity.peer}/files`, value)];
    const [batch] = copy.author.write([{ namespace: "sys", entries }], atMs);
    expect(state.ingest(batch!.bundle, identity.peer, systemClock.wallMs()).refused).toBe(0);
  };
  const verdict = async (): Promise<string | undefined> => {
    const { checks } = await fixture.client.request("GET /v1/doctor");
    return checks.find(({ name }) => name === "identity")?.verdict;
  };
  receive(systemClock.wallMs() - systemClock.monotonicMs() - 1_000);
  expect(await verdict()).toBe("ok");
  receive(systemClock.wallMs());
  expect(await verdict()).toBe("fail");
});
